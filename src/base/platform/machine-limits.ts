/**
 * Finds how many cores and how much memory this process may use, including the limits of cgroups.
 * Only base/platform/thread-budget.ts makes decisions from these figures. The parameter `root` is
 * the directory that contains `/proc` and `/sys`, so that tests can simulate a machine.
 *
 * Linux: Documentation/admin-guide/cgroup-v2.rst, cgroup-v1/memory.rst and scheduler/sched-bwc.rst
 */
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus, freemem, totalmem } from 'node:os'
import { join } from 'node:path'

const CGROUP_MOUNT = '/sys/fs/cgroup'
/**
 * The share of all memory that is assumed to be free on a system that does not count the page cache
 * as free.
 */
const ASSUMED_FREE_SHARE = 1 / 4

/** Reads a file of one cgroup, and returns an empty string if the file does not exist. */
type Cgroup = (name: string) => string

/**
 * Returns the host's number of cores, regardless of this process's limits, for the description of a
 * benchmark.
 */
export function hostCores(): number {
  return cpus().length
}

/**
 * Returns the number of cores that this process may use. Node's own figure misses the CPU quotas of
 * a cgroup's parents.
 */
export function usableCores(root: string): number {
  const quotas = cgroupsOf(root, 'cpu').map((read) => {
    // Version 2 of cgroups has the quota and the period in one file, and version 1 in two.
    const limit = read('cpu.max') || read('cpu.cfs_quota_us') + read('cpu.cfs_period_us')
    const [quota = NaN, period = NaN] = limit.split(/\s/).map(Number)
    // A cgroup without a quota has `max` in version 2, and -1 in version 1.
    return quota / period > 0 ? Math.round(quota / period) : Infinity
  })
  return Math.max(1, Math.min(availableParallelism(), ...quotas))
}

/**
 * Returns the smallest amount of free memory among the host and the process's cgroups. Node's own
 * figure for a cgroup counts the page cache as used, and a broker's page cache fills any limit.
 */
export function freeMemoryBytes(root: string): number {
  return Math.max(0, Math.min(freeOfHost(), ...cgroupsOf(root, 'memory').map(freeOfCgroup)))
}

/**
 * Whether the process's address space is limited (`ulimit -v`). A new thread may then be unable to
 * reserve its memory, and V8 aborts.
 */
export function limitsAddressSpace(root: string): boolean {
  return /^Max address space +\d/m.test(readSystemFile(root, '/proc/self/limits'))
}

/**
 * Returns the host's free memory. Only Linux and Windows count the page cache as free, and a busy
 * Mac has almost no other free memory.
 */
function freeOfHost(): number {
  const countsCache = process.platform === 'linux' || process.platform === 'win32'
  return countsCache ? freemem() : Math.max(freemem(), totalmem() * ASSUMED_FREE_SHARE)
}

function freeOfCgroup(read: Cgroup): number {
  const stat = read('memory.stat')
  // In version 1, the figures that include the children come last.
  const statOf = (name: string): string | undefined =>
    [...stat.matchAll(new RegExp(`^(?:total_)?${name} (\\d+)`, 'gm'))].at(-1)?.[1]
  const limits = [
    read('memory.max'),
    // Above this limit the system throttles every process of the cgroup.
    read('memory.high'),
    read('memory.limit_in_bytes'),
    // This limit includes those of the parents that a container cannot see.
    statOf('hierarchical_memory_limit'),
  ].map((text) => Number(text) || Infinity)
  const cached = Number(statOf('active_file') ?? 0) + Number(statOf('inactive_file') ?? 0)
  const used = Number(read('memory.current') || read('memory.usage_in_bytes')) - cached
  return Math.min(...limits) - used
}

/** Returns the process's cgroup for a controller, and each of its ancestors that is mounted. */
function cgroupsOf(root: string, controller: 'cpu' | 'memory'): Cgroup[] {
  const memberships = readSystemFile(root, '/proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)
  const all = Array.from(memberships, ([, names = '', path = '']) => ({ names, path }))
  const ofVersion1 = all.find(({ names }) => names.split(',').includes(controller))
  // The line of version 2 is the one that names no controller.
  const { path = '' } = ofVersion1 ?? all.find(({ names }) => names === '') ?? {}
  const mount = ofVersion1 ? `${CGROUP_MOUNT}/${controller}` : CGROUP_MOUNT
  const parts = partsBelowMount(root, path, ofVersion1 && controller)
  return Array.from({ length: parts.length + 1 }, (_, depth) => {
    const dir = [mount, ...parts.slice(0, depth)].join('/')
    return (name) => readSystemFile(root, `${dir}/${name}`)
  })
}

/**
 * Returns the components of a cgroup's path that lie below the mounted cgroup. A container without
 * a cgroup namespace sees its whole path, but has only its own cgroup mounted.
 *
 * @param controller undefined for version 2
 */
function partsBelowMount(root: string, path: string, controller: string | undefined): string[] {
  const parts = path.split('/').filter((part) => part !== '')
  // The cgroup lies outside of the namespace, and so cannot be read.
  if (parts.length === 0 || parts.includes('..')) return []
  // The groups are the path of the cgroup that is mounted, the type of the file system, and its
  // options, which name the controllers in version 1.
  const mounts = readSystemFile(root, '/proc/self/mountinfo').matchAll(
    /^\S+ \S+ \S+ (\S+) \/sys\/fs\/cgroup\S* .*- (cgroup2?) \S+ (\S+)$/gm,
  )
  const [, mounted = ''] =
    [...mounts].findLast(([, , type, options = '']) =>
      controller === undefined ? type === 'cgroup2' : options.split(',').includes(controller),
    ) ?? []
  return parts.slice(mounted.split('/').filter((part) => part !== '' && part !== '..').length)
}

function readSystemFile(root: string, name: string): string {
  try {
    return readFileSync(join(root, name), 'utf8')
  } catch {
    // Other systems lack these files, and a sandbox may forbid them.
    return ''
  }
}
