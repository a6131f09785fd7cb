import { renameSync, writeFileSync } from 'node:fs'
import type { Broker } from '../../server/index.ts'
import { runChild } from '../child-command.ts'
import { formatHostPort, type HostPort } from '../../text/host-port.ts'
import type { LogLines } from '../log-lines.ts'
import { stopSignal } from '../signals.ts'
import { startError } from '../start-error.ts'

export interface RunOptions {
  /** Runs beside the broker, and ends it. */
  readonly command: readonly string[] | undefined
  /** Is written when the broker is ready. */
  readonly readyFile: string | undefined
  /** What the command is given; the bound address by default. */
  readonly advertise: HostPort | undefined
  readonly metrics: HostPort | undefined
  readonly lines: LogLines
  readonly print: (line: string) => void
  /** Resolves if the broker cannot go on. */
  readonly failed: Promise<void>
}

/** Announces a broker, and resolves at a signal, a failure of the broker, or the end of the command, whose exit status becomes ours. */
export async function runServed(broker: Broker, options: RunOptions): Promise<void> {
  const { advertise: { host, port } = broker.address, metrics, lines } = options
  if (metrics !== undefined) await serveMetrics(broker, metrics, lines)
  const advertised = formatHostPort({ host, port: port === 0 ? broker.address.port : port })
  await runAnnounced({ bound: formatHostPort(broker.address), advertised }, options)
}

/** {@link runServed} for whatever listens on the addresses. @param options.env further variables for the command */
export async function runAnnounced(
  { bound, advertised }: { readonly bound: string; readonly advertised: string },
  options: Pick<RunOptions, 'command' | 'lines' | 'print' | 'readyFile'> & {
    readonly failed?: Promise<void>
    readonly env?: Readonly<Record<string, string>> | undefined
  },
): Promise<void> {
  const { command, readyFile, lines, failed } = options
  lines.stopWaiting()
  // A signal that follows the announcement at once must already stop the broker cleanly.
  const stopped = command === undefined ? stopSignal() : undefined
  if (readyFile !== undefined) {
    writeFileSync(`${readyFile}.tmp`, `${bound}\n`)
    renameSync(`${readyFile}.tmp`, readyFile)
  }
  if (command === undefined) {
    options.print(`listening on ${bound}`)
    await Promise.race([stopped, failed].filter((end) => end !== undefined))
    return
  }
  const env = { KAFKA_BOOTSTRAP_SERVERS: advertised, KAFKA_BROKERS: advertised, ...options.env }
  process.exitCode = await runChild(command, env, (reason) => lines.tell(reason, 'error'))
}

async function serveMetrics(broker: Broker, wanted: HostPort, lines: LogLines): Promise<void> {
  try {
    const address = formatHostPort(await broker.serveMetrics(wanted))
    lines.tell(`metrics on http://${address}/metrics`)
  } catch (error) {
    throw startError(error, wanted, '--metrics')
  }
}
