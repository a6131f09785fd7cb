import { readProc } from '../../base/platform/system.ts'

/** The limit that is assumed if the process has none. No system lets a process open more. */
const MAX_FILES = 1_048_576
/** The limit that is assumed if it cannot be read. It is the default of most systems. */
const USUAL_FILES = 1024

let reportedLimit: unknown

/**
 * Returns how many files and sockets this process may have open (`ulimit -n`). Node.js raises its
 * soft limit to the hard one when it starts.
 */
export function openFileLimit(): number {
  // Windows has no such limit for handles.
  if (process.platform === 'win32') return MAX_FILES
  return Math.min(MAX_FILES, limitOf(fromProc() ?? (reportedLimit ??= fromReport())))
}

function fromProc(): unknown {
  return /^Max open files\s+(\S+)/m.exec(readProc('self/limits') ?? '')?.[1]
}

/**
 * Reads the limit from Node's diagnostic report. That takes several ms, but no other call of
 * Node.js gives the limit.
 */
function fromReport(): unknown {
  const report: NodeJS.ProcessReport & { excludeNetwork?: boolean } = process.report
  const { excludeNetwork = false } = report
  // The report would otherwise wait to look up the host names of all open sockets.
  report.excludeNetwork = true
  try {
    const { userLimits } = report.getReport() as {
      readonly userLimits?: { readonly open_files?: { readonly soft?: unknown } }
    }
    return userLimits?.open_files?.soft
  } finally {
    report.excludeNetwork = excludeNetwork
  }
}

function limitOf(value: unknown): number {
  if (value === 'unlimited') return MAX_FILES
  const limit = Number(value)
  return Number.isSafeInteger(limit) && limit > 0 ? limit : USUAL_FILES
}

/**
 * The descriptors that are reserved for files that are open only briefly, such as checkpoints, and
 * for libraries.
 */
const RESERVE = 128

/**
 * Divides the descriptors of the process between the files of logs and the connections of clients.
 */
export function descriptorShares(): {
  readonly logs: number
  readonly connections: number
} {
  const limit = openFileLimit()
  const logs = Math.floor(limit / 2)
  return { logs, connections: limit - logs - Math.min(RESERVE, Math.floor(limit / 4)) }
}
