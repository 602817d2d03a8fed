/* The event loop's view of the simulated sockets. This file replaces Redis's own of the same name. */

/* Returns those events in `mask` for which the descriptor is ready now. */
int __attribute__((import_module("machine"), import_name("ready"))) ready(int fd, int mask);

/* The time until the next timer. The loop does not sleep, because the simulation calls it again at that time. */
int aeSleepMicroseconds = 0;

static int aeApiCreate(aeEventLoop *loop) { return (void)loop, 0; }
static int aeApiResize(aeEventLoop *loop, int size) { return (void)loop, (void)size, 0; }
static void aeApiFree(aeEventLoop *loop) { (void)loop; }
static int aeApiAddEvent(aeEventLoop *loop, int fd, int mask) { return (void)loop, (void)fd, (void)mask, 0; }
static void aeApiDelEvent(aeEventLoop *loop, int fd, int mask) { (void)loop, (void)fd, (void)mask; }
static char *aeApiName(void) { return "simulation"; }

static int aeApiPoll(aeEventLoop *loop, struct timeval *sleep) {
    int count = 0;
    for (int fd = 0; fd <= loop->maxfd; fd++) {
        int mask = loop->events[fd].mask;
        if (mask != AE_NONE) mask = ready(fd, mask);
        if (mask == AE_NONE) continue;
        loop->fired[count].fd = fd;
        loop->fired[count++].mask = mask;
    }
    aeSleepMicroseconds = sleep ? sleep->tv_sec * 1000000 + sleep->tv_usec : 1000000;
    return count;
}
