import { readProc } from '../../base/platform/system.ts'

/** No system lets a process that has no limit open more. */
const MAX_FILES = 1_048_576
/** What most systems allow if nothing was set. */
const USUAL_FILES = 1024

let reportedLimit: unknown

/** How many files and sockets this process may have open (`ulimit -n`). Node.js raises its own limit to the hard one. */
export function openFileLimit(): number {
  // Handles of Windows have no such limit.
  if (process.platform === 'win32') return MAX_FILES
  return Math.min(MAX_FILES, limitOf(fromProc() ?? (reportedLimit ??= fromReport())))
}

function fromProc(): unknown {
  return /^Max open files\s+(\S+)/m.exec(readProc('self/limits') ?? '')?.[1]
}

/** The report takes several ms, and no other call of Node.js has the limit. */
function fromReport(): unknown {
  const report: NodeJS.ProcessReport & { excludeNetwork?: boolean } = process.report
  const { excludeNetwork = false } = report
  // Otherwise the report waits for the host names of all open sockets.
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

/** Descriptors for what is open briefly, such as checkpoints, and for the libraries. */
const RESERVE = 128

/** How the descriptors of a process are shared between the files of logs and the connections of clients. */
export function descriptorShares(): {
  readonly logs: number
  readonly connections: number
} {
  const limit = openFileLimit()
  const logs = Math.floor(limit / 2)
  return { logs, connections: limit - logs - Math.min(RESERVE, Math.floor(limit / 4)) }
}
