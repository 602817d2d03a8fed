// The same as launch-x86-64.s, for arm64. A system call has its number in x8 and its arguments in x0 to x5, and changes only x0.
.text

// The headers of an executable file with one part, which is mapped as it is.
file:
  .byte 0x7f
  .ascii "ELF"
  .byte 2, 1, 1, 0                  // 64 bits, little endian, version 1, System V
  .quad 0
  .short 2, 183                     // an executable file for arm64
  .long 1
  .quad 0x400000 + start - file     // the first instruction
  .quad 64, 0                       // the place of the header below; no sections
  .long 0
  .short 64, 56, 1, 64, 0, 0
  .long 1, 5                        // this part is loaded, to be read and executed
  .quad 0, 0x400000, 0x400000       // from the start of the file to this address
  .quad 4096, 4096, 65536           // its size in the file and in memory, and its alignment, which suits all sizes of pages

// The stack has the number of arguments, the arguments, 0, the environment, 0.
start:
  ldr x9, [sp]
  add x19, sp, #16                  // x19 = the arguments without the name of the launcher
  add x20, x19, x9, lsl #3          // x20 = the environment
  sub sp, sp, #8192                 // room for a path

  mov x8, #167                      // prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0): without it, only root may install a filter
  mov x0, #38
  mov x1, #1
  mov x2, #0
  mov x3, #0
  mov x4, #0
  svc #0

  adr x10, filter
  ldr x9, [x10], #8
  stp x9, x10, [sp]                 // struct sock_fprog: the number of instructions, and their address
  mov x1, #8 + 32                   // NEW_LISTENER | WAIT_KILLABLE_RECV: signals do not interrupt a call that the agent handles
  bl install
  tbz x0, #63, 1f
  mov x1, #8                        // before Linux 5.19
  bl install
  tbz x0, #63, 1f
  mov x0, #125
  b exit
1:

  // The agent finds the listener among the descriptors of this process. Each execve waits until the agent lets it go on.
  ldr x9, [x19]
2:                                  // A name with a slash is a path. Others are looked for in the directories of PATH.
  ldrb w10, [x9], #1
  cmp w10, #'/'
  b.eq run_path
  cbnz w10, 2b
  mov x9, x20
  mov w11, #0x4150
  movk w11, #0x4854, lsl #16        // PATH
3:
  ldr x21, [x9], #8
  cbz x21, not_found
  ldr w10, [x21]
  cmp w10, w11
  b.ne 3b
  ldrb w10, [x21, #4]
  cmp w10, #'='
  b.ne 3b
  add x21, x21, #5                  // x21 = the next directory
4:
  mov x9, sp
5:
  ldrb w22, [x21], #1               // 0 after the last directory
  cbz w22, 6f
  cmp w22, #':'
  b.eq 6f
  strb w22, [x9], #1
  b 5b
6:
  mov w10, #'/'
  strb w10, [x9], #1
  ldr x11, [x19]
7:
  ldrb w10, [x11], #1
  strb w10, [x9], #1
  cbnz w10, 7b
  mov x0, sp
  bl run
  cbnz w22, 4b
not_found:
  mov x0, #127
exit:
  mov x8, #93
  svc #0

run_path:
  ldr x0, [x19]
  bl run
  b not_found

run:                                // execve(x0, arguments, environment), which returns only if it fails
  mov x8, #221
  mov x1, x19
  mov x2, x20
  svc #0
  ret

install:                            // seccomp(SET_MODE_FILTER, x1, the filter). Makes x0 negative if it fails.
  mov x8, #277
  mov x0, #1
  mov x2, sp
  svc #0
  ret

.balign 8
filter:                             // the number of instructions in 8 bytes, and then the instructions
