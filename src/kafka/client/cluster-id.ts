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
 * @param isGiven whether the user has named the address; otherwise a broker has advertised it
 */
export function otherClusterError(
  first: AnsweredClusterId,
  other: AnsweredClusterId,
  isGiven: boolean,
): KafkatsError {
  const before = other.address === first.address ? 'it did at first' : first.address
  const message = `${other.address} leads to another cluster than ${before}: its cluster id is ${other.clusterId}, not ${first.clusterId}`
  const hint = isGiven
    ? 'give only addresses of one cluster, and check whether a tunnel or the cluster itself was replaced meanwhile'
    : `a broker of ${first.address} advertises ${other.address}; set its advertised.listeners to an address at which this machine reaches that broker`
  return new KafkatsError('KAFKATS_BROKER_REFUSED', message, {
    kafkaError: 'INCONSISTENT_CLUSTER_ID',
    hint,
  })
}
