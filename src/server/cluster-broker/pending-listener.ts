import type { BrokerOptions } from '../broker-options.ts'
import { type BoundListener, listen, type ListenerShares } from '../listen.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { RequestDispatcher } from '../network/request-dispatcher.ts'
import { SECURITY_PROTOCOLS, securityProtocolOf } from '../security/protocol.ts'
import type { RegisteredListener } from './broker-lifecycle-manager.ts'

/** A listener with the name by which the cluster knows it. */
export interface NamedListener extends Pick<
  BrokerOptions,
  'advertised' | 'allowAnonymous' | 'host' | 'port' | 'sasl' | 'tls'
> {
  readonly name: string
}

/**
 * A listener that is bound before the broker can serve, because the registration needs its port. Requests wait
 * until {@link serve} is called.
 */
export interface PendingListener {
  readonly options: NamedListener
  readonly registered: RegisteredListener
  /** Begins to handle requests. */
  readonly serve: (dispatcher: RequestDispatcher) => BoundListener
  readonly close: () => Promise<void>
}

export async function openPendingListener(
  options: NamedListener & Pick<BrokerOptions, 'onFailure' | 'onTaskFailure'>,
  config: BrokerConfig,
  shares: ListenerShares,
): Promise<PendingListener> {
  let begin: (dispatcher: RequestDispatcher) => void = () => undefined
  const ready = new Promise<RequestDispatcher>((done) => (begin = done))
  const dispatcher: Pick<RequestDispatcher, 'dispatch'> = {
    dispatch: (...request) => ready.then((found) => found.dispatch(...request)),
  }
  const listener = await listen(options, config, dispatcher, shares)
  const { name } = options
  return {
    options,
    registered: {
      ...listener.advertised,
      name,
      securityProtocol: SECURITY_PROTOCOLS[securityProtocolOf(options)],
    },
    serve: (found) => {
      begin(found)
      return { listener, dispatcher: found }
    },
    close: () => listener.close(0),
  }
}
