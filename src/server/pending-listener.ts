/**
 * Binds a broker's listeners before the broker can serve, and queues their requests until it can.
 */
import type { BrokerOptions } from './broker-options.ts'
import {
  type BoundListener,
  listen,
  type SharedListenerLimits,
  createSharedListenerLimits,
} from './listen.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import type { Endpoint } from './network/listener.ts'
import type { RequestDispatcher } from './network/request-dispatcher.ts'

/** The options of one listener, and its name in the `listeners` setting. */
export interface ListenerSpec extends Pick<
  BrokerOptions,
  'advertised' | 'host' | 'port' | 'sasl' | 'tls'
> {
  readonly name: string
}

/**
 * A listener that is bound before the broker can serve, because the registration with the
 * controller needs its port, or because other listeners have yet to be bound. Requests wait until
 * {@link serve} is called.
 */
export interface PendingListener {
  readonly options: ListenerSpec
  readonly advertised: Endpoint
  /** Begins to handle requests. */
  readonly serve: (dispatcher: RequestDispatcher) => BoundListener
  readonly close: () => Promise<void>
}

type SharedOptions = Pick<BrokerOptions, 'onFailure' | 'onTaskFailure' | 'schemaRegistry'>

/** Binds all listeners of a broker, or none. Rejects with the system's error, such as EADDRINUSE. */
export async function bindListeners(
  listeners: readonly ListenerSpec[],
  config: BrokerConfig,
  { onFailure, onTaskFailure, schemaRegistry }: SharedOptions,
): Promise<readonly PendingListener[]> {
  const sharedLimits = createSharedListenerLimits(config, listeners.length)
  const pending: PendingListener[] = []
  try {
    for (const each of listeners) {
      const options = { ...each, onFailure, onTaskFailure, schemaRegistry }
      pending.push(await openPendingListener(options, config, sharedLimits))
    }
    return pending
  } catch (error) {
    await Promise.all(pending.map(({ close }) => close()))
    throw error
  }
}

/** Binds one listener, whose requests wait until its `serve` is called. */
export async function openPendingListener(
  options: ListenerSpec & SharedOptions,
  config: BrokerConfig,
  sharedLimits: SharedListenerLimits,
): Promise<PendingListener> {
  let begin: (dispatcher: RequestDispatcher) => void = () => undefined
  let serving: RequestDispatcher | undefined
  const ready = new Promise<RequestDispatcher>((done) => (begin = done))
  const dispatcher: Pick<RequestDispatcher, 'dispatch'> = {
    dispatch: (...request) =>
      serving !== undefined
        ? serving.dispatch(...request)
        : ready.then((servingDispatcher) => servingDispatcher.dispatch(...request)),
  }
  const listener = await listen(options, config, dispatcher, sharedLimits)
  return {
    options,
    advertised: listener.advertised,
    serve: (servingDispatcher) => {
      begin(servingDispatcher)
      serving = servingDispatcher
      return { listener, dispatcher: servingDispatcher }
    },
    close: () => listener.close(0),
  }
}
