/*
 * Declares the parts of POSIX that Redis uses and WASI's C library lacks. Functions without a body
 * here are implemented in process.ts. Most of them do nothing, because a simulated machine has no
 * signals, threads or resource limits.
 */
#ifndef POSIX_H
#define POSIX_H
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

/* The C library hides some declarations of these headers on WASI. The macros make them visible. */
#define __DEFINED_struct_timeval
#define __DEFINED_struct_timespec
#define __DEFINED_struct_iovec
#define __wasilibc_unmodified_upstream
#include <signal.h>
#include <sys/resource.h>
#undef __wasilibc_unmodified_upstream

enum { SA_ONSTACK, SA_SIGINFO, SA_NODEFER, SA_RESETHAND };
enum { ESOCKTNOSUPPORT = EPROTONOSUPPORT, EPFNOSUPPORT = EAFNOSUPPORT };
enum { SO_ERROR = 4, TIOCGWINSZ = 0, ITIMER_REAL = 0, RTLD_NOW = 0, RTLD_LOCAL = 0 };
enum { PTHREAD_CANCEL_ENABLE, PTHREAD_CANCEL_ASYNCHRONOUS };
#define PTHREAD_MUTEX_INITIALIZER {0}

enum { LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING, LOG_PID, LOG_NDELAY, LOG_NOWAIT, LOG_USER };
enum { LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3, LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7 };

struct winsize { unsigned short ws_row, ws_col; };
struct itimerval { struct timeval it_interval, it_value; };
typedef struct { const char *dli_fname, *dli_sname; void *dli_fbase, *dli_saddr; } Dl_info;

/* The status of an ended child process: its exit status, or a signal. */
enum { WNOHANG = 1 };
#define WEXITSTATUS(status) ((status) >> 8)
#define WTERMSIG(status) ((status) & 0x7f)
#define WIFSIGNALED(status) (WTERMSIG(status) != 0)
#define WIFEXITED(status) (WTERMSIG(status) == 0)
pid_t waitpid(pid_t, int *, int);
pid_t start_child(int purpose);

/*
 * WebAssembly cannot jump out of functions, so `longjmp` throws a JavaScript exception, which
 * `call_until_jump` catches. Only Lua uses this, as `if (setjmp(b) == 0) { f(L, ud); }`. So the
 * macro calls `f` itself, and evaluates to 1 to skip the body.
 */
typedef int jmp_buf[1];
#define setjmp(buffer) (call_until_jump((void *)f, L, ud), 1)
void call_until_jump(void *function, void *first, void *second);
void longjmp(jmp_buf, int) __attribute__((noreturn));
#endif
