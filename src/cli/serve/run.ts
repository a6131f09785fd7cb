/**
 * The part of `serve` that follows a successful start. It announces the broker, by printing its
 * address and writing the address files, and then waits for the end: a signal, a failure, or the
 * exit of the child command.
 */
import type { OutputPath } from '../../formats/output/output-path.ts'
import type { Broker, TestCluster } from '../../server/index.ts'
import { runChild } from '../child-command.ts'
import { formatHostPort, type HostPort } from '../../base/text/host-port.ts'
import type { LogLines } from '../log-lines.ts'
import { stopSignal } from '../signals.ts'
import { startError } from '../start-error.ts'
import { writeAddressFile } from './address-files.ts'
import { openControl } from './control.ts'

/** The ways in which a broker or a test cluster is announced once it is ready. */
export interface Announcement {
  /**
   * The child command after `--`, if any. It runs beside the broker, which stops when the command
   * ends.
   */
  readonly command: readonly string[] | undefined
  /** The file that gets the broker's address when it is ready (`--ready-file`). */
  readonly readyFile: OutputPath | undefined
  /** The address of the control endpoint, through which tests inject faults (`--control`). */
  readonly control: HostPort | undefined
  /**
   * The file that gets the URL of the control endpoint (`--control-file`). It is written before
   * `readyFile`.
   */
  readonly controlFile: OutputPath | undefined
  readonly lines: LogLines
  readonly print: (line: string) => void
}

export interface ServeOptions extends Announcement {
  /**
   * The address that the child command is given. The default is the address that the broker is
   * bound to.
   */
  readonly advertise: HostPort | undefined
  readonly metrics: HostPort | undefined
  /** Resolves if the broker has failed and cannot go on. */
  readonly failed: Promise<void>
}

/**
 * Starts the metrics endpoint, if one is wanted, and announces the broker. Resolves at a signal, at
 * a failure of the broker, or at the end of the child command, whose exit status becomes ours.
 */
export async function runServed(broker: Broker, options: ServeOptions): Promise<void> {
  const { advertise: { host, port } = broker.address, metrics, lines } = options
  if (metrics !== undefined) await serveMetrics(broker, metrics, lines)
  const advertised = formatHostPort({ host, port: port === 0 ? broker.address.port : port })
  await runAnnounced(broker, { bound: formatHostPort(broker.address), advertised }, options)
}

/**
 * Announces a broker or a test cluster that listens on the given addresses, and waits as
 * {@link runServed} does. The address files are removed at the end.
 */
export async function runAnnounced(
  served: Broker | TestCluster,
  { bound, advertised }: { readonly bound: string; readonly advertised: string },
  options: Announcement & { readonly failed?: Promise<void> },
): Promise<void> {
  const { command, control, lines, failed } = options
  const endpoint = control && (await openControl(served, control))
  const ended = new AbortController()
  const writing = { signal: ended.signal, lines }
  try {
    if (endpoint !== undefined) lines.logUnlimited(`control endpoint on ${endpoint.url}`)
    const { schemaRegistryUrl } = served
    if (schemaRegistryUrl !== undefined)
      lines.logUnlimited(`schema registry on ${schemaRegistryUrl}`)
    lines.writeInBackground()
    // Listen for signals before the announcement, so that one which follows it at once already
    // stops the broker cleanly.
    const stopped = command === undefined ? stopSignal() : undefined
    if (endpoint !== undefined) await writeAddressFile(options.controlFile, endpoint.url, writing)
    await writeAddressFile(options.readyFile, bound, writing)
    if (command === undefined) {
      options.print(`listening on ${bound}`)
      await Promise.race([stopped, failed].filter((end) => end !== undefined))
      return
    }
    const env = {
      KAFKA_BOOTSTRAP_SERVERS: advertised,
      KAFKA_BROKERS: advertised,
      ...(schemaRegistryUrl && { SCHEMA_REGISTRY_URL: schemaRegistryUrl }),
      ...(endpoint && { KAFKATS_CONTROL_URL: endpoint.url }),
    }
    process.exitCode = await runChild(command, env, (reason) => lines.logUnlimited(reason, 'error'))
  } finally {
    ended.abort()
    await endpoint?.close()
    removeAddressFiles(options)
  }
}

export function removeAddressFiles({ readyFile, controlFile }: Announcement): void {
  for (const file of [readyFile, controlFile]) file?.remove()
}

async function serveMetrics(broker: Broker, wanted: HostPort, lines: LogLines): Promise<void> {
  try {
    const address = formatHostPort(await broker.serveMetrics(wanted))
    lines.logUnlimited(`metrics on http://${address}/metrics`)
  } catch (error) {
    throw startError(error, wanted, '--metrics')
  }
}
