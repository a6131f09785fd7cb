import { readFileSync } from 'node:fs'
import { availableParallelism, freemem } from 'node:os'
import { join } from 'node:path'

/** How many threads a command uses by default. Node 20 does not count a container's limit on CPU. */
export function usableCores(root = '/'): number {
  if (limitsAddressSpace(root)) return 1
  const read = (name: string): string => readSystemFile(root, name)
  const limit =
    read('sys/fs/cgroup/cpu.max') ||
    read('sys/fs/cgroup/cpu/cpu.cfs_quota_us') + read('sys/fs/cgroup/cpu/cpu.cfs_period_us')
  const [quota = NaN, period = NaN] = limit.split(/\s/).map(Number)
  const allowed = quota / period > 0 ? Math.round(quota / period) : Infinity
  return Math.max(1, Math.min(availableParallelism(), allowed))
}

/** How many threads to use for work that one thread can do alone, if the user may have asked for a number. */
export function usableThreads(asked: number | undefined, root = '/'): number {
  return asked === undefined || limitsAddressSpace(root) ? usableCores(root) : asked
}

/**
 * The memory that the machine and a container's limit leave. Node's own figure counts the page cache as used, with which a broker
 * fills any limit.
 */
export function freeMemoryBytes(root = '/'): number {
  const read = (v2: string, v1: string): string =>
    readSystemFile(root, `sys/fs/cgroup/memory.${v2}`) ||
    readSystemFile(root, `sys/fs/cgroup/memory/memory.${v1}`)
  const stat = read('stat', 'stat')
  const cached = (name: string): number =>
    Number([...stat.matchAll(new RegExp(`^(?:total_)?${name} (\\d+)`, 'gm'))].at(-1)?.[1] ?? 0)
  const used =
    Number(read('current', 'usage_in_bytes')) - cached('active_file') - cached('inactive_file')
  const limit = Number(read('max', 'limit_in_bytes')) || Infinity
  return Math.max(0, Math.min(freemem(), limit - used))
}

/** Under such a limit a new thread may be unable to reserve its memory, and V8 then aborts the process. */
function limitsAddressSpace(root: string): boolean {
  return /^Max address space +\d/m.test(readSystemFile(root, 'proc/self/limits'))
}

function readSystemFile(root: string, name: string): string {
  try {
    return readFileSync(join(root, name), 'latin1')
  } catch {
    // Other systems lack these files, and a sandbox may forbid them.
    return ''
  }
}
