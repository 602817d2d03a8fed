# The functions that take the place of the kernel's clock functions (vDSO) in the processes of a node while its clocks are wrong.
# cluster/agent/clocks.ts puts them into the unused end of the vDSO, and fills in `shifts`. `assemble.sh` makes the .bin file of this one.
#
# Each function makes the real system call, and then adds to the time t, in nanoseconds: offset + (t - anchor) * gain.
# The process cannot write to these pages. System V calling convention: rdi and rsi are the arguments; rax, rcx, rdx, rsi, rdi and r8 to r11 may be
# changed. `syscall` itself changes rcx and r11.
.intel_syntax noprefix
.text

shifts:
  .quad 0, 0, 0                   # wall clocks: anchor in ns, offset in ns, gain in 2^-32 ns per ns
  .quad 0, 0, 0                   # monotonic clocks: the same
entries:                          # where the functions begin, for those who install them
  .long clock_gettime - shifts
  .long gettimeofday - shifts
  .long time - shifts
  .long 0

# r8 = time in ns, ecx = 0 for a wall clock or 24 for a monotonic one. Returns the shifted time in r8.
shift:
  lea r9, [rip + shifts]
  add r9, rcx
  mov rax, r8
  sub rax, [r9]
  imul qword ptr [r9 + 16]        # rdx:rax = elapsed * gain
  shrd rax, rdx, 32
  add r8, rax
  add r8, [r9 + 8]
  ret

# int clock_gettime(clockid_t clock, struct timespec *time)
clock_gettime:
  mov eax, 228
  syscall
  test eax, eax
  jnz 2f
  cmp edi, 11
  ja 2f                           # clocks of processes, threads and devices stay as they are
  xor ecx, ecx
  mov edx, 0x921                  # wall clocks: REALTIME 0, REALTIME_COARSE 5, REALTIME_ALARM 8, TAI 11
  bt edx, edi
  jc 1f
  mov ecx, 24
  mov edx, 0x2d2                  # monotonic clocks: MONOTONIC 1, _RAW 4, _COARSE 6, BOOTTIME 7, BOOTTIME_ALARM 9
  bt edx, edi
  jnc 2f
1:
  imul r8, [rsi], 1000000000
  add r8, [rsi + 8]
  call shift
  mov rax, r8
  xor edx, edx
  mov r9d, 1000000000
  div r9
  mov [rsi], rax
  mov [rsi + 8], rdx
  xor eax, eax
2:
  ret

# int gettimeofday(struct timeval *time, struct timezone *zone)
gettimeofday:
  mov eax, 96
  syscall
  test eax, eax
  jnz 3f
  test rdi, rdi
  jz 3f
  imul r8, [rdi], 1000000000
  imul rax, [rdi + 8], 1000
  add r8, rax
  xor ecx, ecx
  call shift
  mov rax, r8
  xor edx, edx
  mov r9d, 1000000000
  div r9
  mov [rdi], rax
  mov rax, rdx
  xor edx, edx
  mov r9d, 1000
  div r9
  mov [rdi + 8], rax
  xor eax, eax
3:
  ret

# time_t time(time_t *seconds)
time:
  mov r10, rdi
  sub rsp, 24
  xor edi, edi
  mov rsi, rsp
  call clock_gettime
  mov rax, [rsp]
  add rsp, 24
  test r10, r10
  jz 4f
  mov [r10], rax
4:
  ret
