// Waits for 100 ms in each of the ways in which programs name a point in time. For each line on its input, it prints as JSON its wall clock at the
// start of the program and now, in seconds, and how long each wait took by its monotonic clock, in milliseconds.
#include <chrono>
#include <condition_variable>
#include <iostream>
#include <semaphore.h>
#include <signal.h>
#include <sys/timerfd.h>
#include <thread>
#include <unistd.h>
using namespace std::chrono;

timespec later(timespec time, long ms) {
  const long ns = time.tv_nsec + ms * 1000000;
  return {time.tv_sec + ns / 1000000000, ns % 1000000000};
}

timespec in(clockid_t clock, long ms) {
  timespec now;
  clock_gettime(clock, &now);
  return later(now, ms);
}

template <class Wait> void measure(const char *name, Wait wait) {
  const auto start = steady_clock::now();
  wait();
  std::cout << ",\"" << name << "\":" << duration<double, std::milli>(steady_clock::now() - start).count();
}

int main() {
  const time_t started = time(nullptr);
  signal(SIGALRM, [](int) {});
  std::mutex mutex;
  std::unique_lock<std::mutex> lock(mutex);
  std::condition_variable never;
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << "{\"startedS\":" << started << ",\"nowS\":" << time(nullptr);
    measure("wall clock", [&] { never.wait_until(lock, system_clock::now() + 100ms, [] { return false; }); });
    measure("monotonic clock", [&] { never.wait_for(lock, 100ms, [] { return false; }); });
    measure("another thread", [] {
      sem_t none;
      sem_init(&none, 0, 0);
      const timespec end = in(CLOCK_REALTIME, 100);
      std::thread([&] { sem_timedwait(&none, &end); }).join();
    });
    measure("a time that is used again", [] {
      timespec next = in(CLOCK_REALTIME, 0);
      for (int round = 0; round < 4; round++) {
        next = later(next, 25);
        clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &next, nullptr);
      }
    });
    measure("ended by a signal", [] {
      const timespec end = in(CLOCK_MONOTONIC, 7200000);
      const auto start = steady_clock::now();
      ualarm(10000, 10000);
      while (steady_clock::now() < start + 100ms) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, nullptr);
      ualarm(0, 0);
    });
    measure("timerfd", [] {
      const int timer = timerfd_create(CLOCK_REALTIME, 0);
      const itimerspec end = {{0, 0}, in(CLOCK_REALTIME, 100)};
      timerfd_settime(timer, TFD_TIMER_ABSTIME, &end, nullptr);
      uint64_t count;
      if (read(timer, &count, sizeof count) > 0) close(timer);
    });
    std::cout << "}" << std::endl;
  }
}
