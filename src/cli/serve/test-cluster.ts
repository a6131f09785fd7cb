import { rmSync } from 'node:fs'
import { type BrokerSettings, startCluster } from '../../server/index.ts'
import { checkControlAddress, ControlEndpoint } from '../../test-cluster/control-endpoint.ts'
import { parseHostPort } from '../../text/host-port.ts'
import { parseConfig, parseFirstTopic } from '../flags/parse.ts'
import { startError } from '../start-error.ts'
import { runAnnounced, type RunOptions } from './run.ts'
import type { ServeFlags } from './settings.ts'
import { observersOf } from './start.ts'

/** Runs `serve --brokers`: a test cluster, until a signal or the end of the command. */
export async function serveTestCluster(
  settings: BrokerSettings & { readonly dir: string },
  flags: ServeFlags,
  options: Pick<RunOptions, 'command' | 'lines' | 'print' | 'readyFile'> & {
    readonly listen: string
    readonly onStarted: () => void
  },
): Promise<void> {
  const { lines, readyFile } = options
  const { dir, brokerConfig, tls, sasl, listen = parseHostPort(options.listen) } = settings
  const { brokers, control } = flags
  if (control !== undefined) checkControlAddress(control)
  // The file of an earlier run would announce this one.
  if (readyFile !== undefined) rmSync(readyFile, { force: true })
  const { onFailure, onTaskFailure } = observersOf(lines)
  const topics = (flags.topic ?? []).map(parseFirstTopic)
  const cluster = await startCluster({
    ...{ dir, brokers, brokerConfig, tls, sasl, onFailure, onTaskFailure },
    host: listen.host,
    port: listen.port,
    config: parseConfig(flags.config ?? []),
    topics: Object.fromEntries(topics.map(({ name, ...topic }) => [name, topic])),
    onLog: (line, level) => lines.tell(line, level),
  }).catch((error: unknown) => {
    // It may be the port of any broker that is taken.
    const { port = listen.port } = error as { readonly port?: number }
    throw startError(error, { ...listen, port })
  })
  options.onStarted()
  let endpoint: ControlEndpoint | undefined
  try {
    if (control !== undefined) {
      endpoint = await ControlEndpoint.open(cluster, control).catch((error: unknown) => {
        throw startError(error, control, '--control')
      })
      lines.tell(`control endpoint on ${endpoint.url}`)
    }
    const address = cluster.bootstrapServers.join()
    const env = endpoint && { KAFKATS_CONTROL_URL: endpoint.url }
    await runAnnounced({ bound: address, advertised: address }, { ...options, env })
  } finally {
    if (readyFile !== undefined) rmSync(readyFile, { force: true })
    await endpoint?.close()
    await cluster.close()
    lines.end()
  }
}
