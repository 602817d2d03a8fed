// Holds a pod's namespaces open and reaps orphans, like Kubernetes' pause image.
#include <signal.h>
#include <unistd.h>

static void stop(int number) { _exit(0); }

int main(void) {
  signal(SIGINT, stop);
  signal(SIGTERM, stop);
  signal(SIGCHLD, SIG_IGN);
  for (;;) pause();
}
