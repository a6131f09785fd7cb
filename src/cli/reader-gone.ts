import { linuxCalls, pollOne, POLLERR, POLLHUP } from '../base/platform/linux.ts'

/**
 * Returns whether the reader at the other end of a pipe or socket has closed it. A write would show
 * that too, but a command that waits for records has nothing to write, and Node has no other way to
 * ask. This uses poll(2), and returns false where {@link linuxCalls} is not available.
 */
export function isReaderGone(fd: number | undefined): boolean {
  const calls = linuxCalls()
  if (calls === undefined || fd === undefined) return false
  // The kernel reports POLLERR, and not POLLHUP, for a pipe without a reader.
  return (pollOne(calls, fd, 0, 0) & (POLLERR | POLLHUP)) !== 0
}
