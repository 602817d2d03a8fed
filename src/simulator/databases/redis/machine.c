/*
 * The parts of Redis that use the operating system, for a simulated machine. They replace anet.c and bio.c. The functions that are only
 * declared here are in process.ts.
 */
#include "server.h"
#include "anet.h"
#include "bio.h"

#define IMPORT(name) __attribute__((import_module("machine"), import_name(#name))) name
#define EXPORT(name) __attribute__((export_name(#name))) name

int IMPORT(listen_on)(int port);
int IMPORT(accept_from)(int listener);
/* Writes the host name of one end of a connection, and returns its port. -1 if the connection has ended. */
int IMPORT(address_of)(int fd, int isOwn, char *host, size_t hostLength);
void IMPORT(sync_later)(int job, int fd);

/* This variable is defined in ae_select.c. */
extern int aeSleepMicroseconds;

/*
 * Runs the event loop until no more work is ready. Returns the microseconds until the next timer.
 */
int EXPORT(turn)(void) {
    while (aeProcessEvents(server.el, AE_ALL_EVENTS | AE_CALL_BEFORE_SLEEP | AE_CALL_AFTER_SLEEP) > 0) continue;
    return aeSleepMicroseconds;
}

/* Does the same as Redis's SIGTERM handler, except that it logs no message. */
void EXPORT(terminate)(void) {
    server.last_sig_received = SIGTERM;
    server.shutdown_asap = 1;
}

/*
 * Does the work of a forked child: saves a snapshot, or rewrites the append-only file. It runs in a
 * second instance, with a copy of the parent's memory.
 */
void EXPORT(run_child)(int purpose) {
    server.in_fork_child = purpose;
    if (purpose == CHILD_TYPE_RDB) exitFromChild(rdbSave(SLAVE_REQ_NONE, server.rdb_filename, NULL) == C_OK ? 0 : 1);
    char file[256];
    snprintf(file, sizeof(file), "temp-rewriteaof-bg-%d.aof", (int)getpid());
    exitFromChild(rewriteAppendOnlyFile(file) == C_OK ? 0 : 1);
}

/* Background jobs. Only files are synced in the background: freeing memory takes no virtual time. */
static unsigned long long pendingJobs[BIO_NUM_OPS];

void bioInit(void) {}
void bioKillThreads(void) {}
unsigned long long bioPendingJobsOfType(int type) { return pendingJobs[type]; }

static void startJob(int type, int fd) {
    pendingJobs[type]++;
    sync_later(type, fd);
}

void bioCreateFsyncJob(int fd) { startJob(BIO_AOF_FSYNC, fd); }

void bioCreateCloseJob(int fd, int needFsync) {
    if (needFsync) startJob(BIO_CLOSE_FILE, fd);
    else close(fd);
}

/* Called when `sync_later` has done its work, with the error number. */
void EXPORT(end_job)(int type, int error) {
    pendingJobs[type]--;
    if (type != BIO_AOF_FSYNC) return;
    if (error && server.aof_bio_fsync_status == C_OK) serverLog(LL_WARNING, "Fail to fsync the AOF file: %s", strerror(error));
    server.aof_bio_fsync_status = error ? C_ERR : C_OK;
    server.aof_bio_fsync_errno = error;
}

void bioCreateLazyFreeJob(lazy_free_fn free_fn, int count, ...) {
    void *given[16];
    va_list list;
    va_start(list, count);
    for (int i = 0; i < count; i++) given[i] = va_arg(list, void *);
    va_end(list);
    free_fn(given);
}

/* Connections. Their bytes come and go by `read` and `write`. */
int anetTcpServer(char *err, int port, char *address, int backlog) {
    (void)address, (void)backlog;
    int fd = listen_on(port);
    if (fd < 0) snprintf(err, ANET_ERR_LEN, "bind: %s", strerror(errno = EADDRINUSE));
    return fd;
}

int anetTcp6Server(char *err, int port, char *address, int backlog) {
    (void)port, (void)address, (void)backlog;
    snprintf(err, ANET_ERR_LEN, "%s", strerror(errno = EAFNOSUPPORT));
    return ANET_ERR;
}

int anetFdToString(int fd, char *host, size_t length, int *port, int end) {
    int found = address_of(fd, end == FD_TO_SOCK_NAME, host, length);
    if (port) *port = found < 0 ? 0 : found;
    return found < 0 ? -1 : 0;
}

int anetTcpAccept(char *err, int listener, char *host, size_t length, int *port) {
    (void)err;
    int fd = accept_from(listener);
    if (fd < 0) errno = EAGAIN;
    else anetFdToString(fd, host, length, port, FD_TO_PEER_NAME);
    return fd;
}

int anetFormatAddr(char *text, size_t length, char *host, int port) { return snprintf(text, length, "%s:%d", host, port); }

int anetFormatFdAddr(int fd, char *text, size_t length, int end) {
    char host[NET_HOST_STR_LEN];
    int port;
    anetFdToString(fd, host, sizeof(host), &port, end);
    return anetFormatAddr(text, length, host, port);
}
