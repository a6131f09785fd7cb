import { KafkatsError } from '../../base/errors.ts'

/** The cluster id that the node at an address has answered with. */
export interface AnsweredClusterId {
  /** `host:port` */
  readonly address: string
  readonly clusterId: string
}

/**
 * The error for an address that leads to another cluster than the client's first connection did.
 *
 * The error is neither a BrokerRefusedError nor a BrokerUnreachableError, because callers repeat a request after those, or go on
 * without its answer.
 *
 * @param advice how to reach the right broker, if the address may need a tunnel
 */
export function otherClusterError(
  first: AnsweredClusterId,
  other: AnsweredClusterId,
  advice: string | undefined,
): KafkatsError {
  const before = other.address === first.address ? 'it did at first' : first.address
  const message = `${other.address} leads to another cluster than ${before}: its cluster id is ${other.clusterId}, not ${first.clusterId}`
  const hint =
    advice ??
    'give only addresses of one cluster, and check whether a tunnel or the cluster itself was replaced meanwhile'
  return new KafkatsError('KAFKATS_BROKER_REFUSED', message, {
    kafkaError: 'INCONSISTENT_CLUSTER_ID',
    hint,
  })
}
