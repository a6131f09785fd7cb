import { readdirSync, readlinkSync } from 'node:fs'

/** The open descriptors of this process, each with its target. Linux only. */
export function openDescriptors(): string[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      return [`${fd} ${readlinkSync(`/proc/self/fd/${fd}`)}`]
    } catch {
      return []
    }
  })
}

/** The descriptors that were opened since `before`. A count would also change when one of an earlier test is closed late. */
export function openedSince(before: readonly string[]): string[] {
  return openDescriptors().filter((descriptor) => !before.includes(descriptor))
}
