import { BrokerUnreachableError } from '../../../base/errors.ts'
import type { ClusterMetadata } from '../../summary/metadata.ts'
import { type ClusterClientOptions, reworded } from '../../../kafka/client/cluster.ts'
import { bootstrapNodesOf } from '../../../base/text/connect-to.ts'
import { MetadataObserver } from '../../../kafka/client/metadata-observer.ts'
import { protocolMismatch } from '../../../kafka/client/protocol-mismatch.ts'
import { resolveSettings } from '../../../kafka/client/resolve-settings.ts'

/**
 * Reads the metadata log of a running cluster up to its last committed record.
 * @param options.bootstrap the addresses of controllers, not of brokers
 */
export async function metadataOfControllers(
  options: ClusterClientOptions,
): Promise<ClusterMetadata> {
  const controllers = bootstrapNodesOf(options.bootstrap, options.connectTo)
  const settings = await resolveSettings(options)
  let observer: MetadataObserver
  try {
    observer = await MetadataObserver.open({
      ...settings,
      controllers,
      giveUpMs: options.retryTimeoutMs,
    })
  } catch (error) {
    if (!(error instanceof BrokerUnreachableError) || error.hint !== undefined) throw error
    const mismatches = await Promise.all(
      controllers.map((each) => protocolMismatch(each, settings, error)),
    )
    const hint = 'give --bootstrap-controller the address of a running controller, HOST:PORT'
    throw mismatches.find((each) => each !== undefined) ?? reworded(error, error.message, hint)
  }
  const { clusterId, leaderId, log } = observer
  await observer.close()
  const { committed: end, state, newerRecords } = log
  return { clusterId, leaderId, end, state, newerRecords }
}
