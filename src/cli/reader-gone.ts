import { linuxCalls, pollOne, POLLERR, POLLHUP } from '../base/platform/linux.ts'

/**
 * Whether the reader of a pipe or socket has gone. A write would show it, but a command that waits has nothing to write,
 * and Node has no other call. Always false if {@link linuxCalls} has none either.
 */
export function isReaderGone(fd: number | undefined): boolean {
  const calls = linuxCalls()
  if (calls === undefined || fd === undefined) return false
  // For a pipe the kernel sets POLLERR.
  return (pollOne(calls, fd, 0, 0) & (POLLERR | POLLHUP)) !== 0
}
