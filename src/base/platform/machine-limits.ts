/**
 * The cores and the memory that the system leaves this process. Only `thread-budget.ts` decides by
 * them. Each function takes the root of `/proc` and `/sys`, so that tests can make up a machine.
 *
 * Linux: Documentation/admin-guide/cgroup-v2.rst, cgroup-v1/memory.rst and scheduler/sched-bwc.rst
 */
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus, freemem, totalmem } from 'node:os'
import { join } from 'node:path'

const CGROUP_MOUNT = '/sys/fs/cgroup'
/** Where the free memory leaves out the cache, at least this share of all memory counts as free. */
const ASSUMED_FREE_SHARE = 1 / 4

/** Reads a file of one cgroup, and gives an empty text if there is none. */
type Cgroup = (name: string) => string

/** The cores of the host, whatever the process may use, for the description of a benchmark. */
export function hostCores(): number {
  return cpus().length
}

/** Node misses the limits on CPU of a cgroup's parents. */
export function usableCores(root: string): number {
  const quotas = cgroupsOf(root, 'cpu').map((read) => {
    const limit = read('cpu.max') || read('cpu.cfs_quota_us') + read('cpu.cfs_period_us')
    const [quota = NaN, period = NaN] = limit.split(/\s/).map(Number)
    return quota / period > 0 ? Math.round(quota / period) : Infinity
  })
  return Math.max(1, Math.min(availableParallelism(), ...quotas))
}

/**
 * The least that the host and any cgroup leave. Node's own figure for a cgroup counts the page
 * cache as used, with which a broker fills any limit.
 */
export function freeMemoryBytes(root: string): number {
  return Math.max(0, Math.min(freeOfHost(), ...cgroupsOf(root, 'memory').map(freeOfCgroup)))
}

/** Under such a limit a new thread may be unable to reserve its memory, and V8 then aborts. */
export function limitsAddressSpace(root: string): boolean {
  return /^Max address space +\d/m.test(readSystemFile(root, '/proc/self/limits'))
}

/** Only Linux and Windows count the cache as free. A Mac in use has next to nothing else. */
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
    // Above this one the system slows down every process of the cgroup.
    read('memory.high'),
    read('memory.limit_in_bytes'),
    // This one includes the parents that a container cannot see.
    statOf('hierarchical_memory_limit'),
  ].map((text) => Number(text) || Infinity)
  const cached = Number(statOf('active_file') ?? 0) + Number(statOf('inactive_file') ?? 0)
  const used = Number(read('memory.current') || read('memory.usage_in_bytes')) - cached
  return Math.min(...limits) - used
}

/** The cgroup that the process has for a controller, and each parent that is mounted. */
function cgroupsOf(root: string, controller: 'cpu' | 'memory'): Cgroup[] {
  const memberships = readSystemFile(root, '/proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)
  const all = Array.from(memberships, ([, names = '', path = '']) => ({ names, path }))
  const ofVersion1 = all.find(({ names }) => names.split(',').includes(controller))
  const { path = '' } = ofVersion1 ?? all.find(({ names }) => names === '') ?? {}
  const mount = ofVersion1 ? `${CGROUP_MOUNT}/${controller}` : CGROUP_MOUNT
  const parts = partsBelowMount(root, path, ofVersion1 && controller)
  return Array.from({ length: parts.length + 1 }, (_, depth) => {
    const dir = [mount, ...parts.slice(0, depth)].join('/')
    return (name) => readSystemFile(root, `${dir}/${name}`)
  })
}

/**
 * A container without a namespace for cgroups sees its whole path, but has only its own cgroup
 * mounted.
 * @param controller undefined for version 2
 */
function partsBelowMount(root: string, path: string, controller: string | undefined): string[] {
  const parts = path.split('/').filter((part) => part !== '')
  // The cgroup lies outside of the namespace, and so cannot be read.
  if (parts.length === 0 || parts.includes('..')) return []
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
