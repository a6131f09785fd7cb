import { createHash } from 'node:crypto'
import type { ClientQuota, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { type Clock, STEADY_CLOCK } from '../scheduling/clock.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { RequestContext } from '../network/request-context.ts'
import { type QuotaLimit, QuotaLimits } from './limits.ts'
import { Rate, type Windows } from './rate.ts'

/**
 * The number of clients whose rates are remembered. The one that was silent for longest is
 * forgotten first.
 */
const MAX_CLIENTS = 10_000
/**
 * The longest user name or client id that is stored as it is. A longer one is stored as its hash.
 */
const LONGEST_NAME = 200
const MAX_INT32 = 0x7fffffff

/** The client that sent a request, and the connection to mute if it is throttled. */
interface Requester extends Pick<RequestContext, 'clientId'> {
  readonly session: Pick<RequestContext['session'], 'principal'>
  readonly connection: Pick<RequestContext['connection'], 'mute'>
}

/**
 * Enforces one kind of quota for all clients: it measures each client's rate, and throttles those
 * above their limit. It costs nothing while no quota is set.
 *
 * Kafka: core/server/ClientQuotaManager.scala
 */
export class ClientQuotaManager {
  readonly #name: string
  readonly #quotas: () => ReadonlyMap<string, ClientQuota>
  readonly #windows: Windows
  readonly #clock: Clock
  /**
   * Caches, for each connection's session, the limit of its last request and the inputs from which
   * that was found.
   */
  readonly #last = new WeakMap<
    object,
    {
      readonly quotas: WeakRef<object>
      readonly user: string
      readonly clientId: string | null
      readonly limit: QuotaLimit | undefined
    }
  >()
  /** The rate of each user and client id that share a limit, with the most recently used last. */
  readonly #rates = new Map<string, Rate>()

  /** @param options.name the quota's key, such as `producer_byte_rate` */
  constructor(options: {
    readonly name: string
    readonly quotas: () => ReadonlyMap<string, ClientQuota>
    readonly windows: Windows
    readonly clock: Clock
  }) {
    this.#name = options.name
    this.#quotas = options.quotas
    this.#windows = options.windows
    this.#clock = options.clock
  }

  /** Whether the client has a limit. */
  hasLimit(client: Requester): boolean {
    return this.#limitOf(client) !== undefined
  }

  /**
   * Counts a request that was carried out, and mutes the connection if the client is above its
   * limit.
   * @returns the throttle time in milliseconds, during which no other request is taken from the
   * connection
   */
  charge(client: Requester, value: number): number {
    return this.#record(client, value, { keepsExcess: true })
  }

  /**
   * Counts a response that is about to be sent, unless it would exceed the limit.
   * @returns 0 if it may be sent, or else the throttle time in milliseconds, during which no
   * request is taken from the connection
   */
  admit(client: Requester, value: number): number {
    return this.#record(client, value, { keepsExcess: false })
  }

  #record(
    client: Requester,
    value: number,
    { keepsExcess }: { readonly keepsExcess: boolean },
  ): number {
    const limit = this.#limitOf(client)
    if (limit === undefined) return 0
    const now = this.#clock.now()
    const rate = this.#rateOf(limit)
    rate.record(value, now)
    const excessMs = rate.excessMs(limit.bound, now)
    // A response that exceeds the limit is not sent, so its bytes are taken back.
    if (excessMs > 0 && !keepsExcess) rate.record(-value, now)
    return this.#mute(client, excessMs)
  }

  /**
   * Returns the largest amount that a client can use at once. More would throttle it even if it had
   * used nothing before.
   */
  maxBurst(client: Requester): number {
    const { count, ms } = this.#windows
    const bound = this.#limitOf(client)?.bound ?? Infinity
    // A quota may be NaN, which Java turns into 0.
    return Math.min(MAX_INT32, Math.floor((bound * (count - 1) * ms) / 1000)) || 0
  }

  /**
   * Mutes the connection, and returns the throttle time. The response is still sent immediately,
   * with that time in it. Kafka: KIP-219
   */
  #mute({ connection }: Requester, excessMs: number): number {
    const ms = Math.min(MAX_INT32, excessMs)
    if (ms > 0) connection.mute(ms, this.#clock)
    return ms
  }

  #limitOf({ session, clientId }: Requester): QuotaLimit | undefined {
    const quotas = this.#quotas()
    if (quotas.size === 0) return undefined
    const last = this.#last.get(session)
    if (
      last?.quotas.deref() === quotas &&
      last.user === session.principal &&
      last.clientId === clientId
    )
      return last.limit
    const limit = new QuotaLimits(quotas, this.#name).of({
      user: session.principal,
      clientId: clientId ?? '',
    })
    this.#last.set(session, {
      quotas: new WeakRef(quotas),
      user: session.principal,
      clientId,
      limit,
    })
    return limit
  }

  #rateOf({ user, clientId }: QuotaLimit): Rate {
    const key = JSON.stringify([hashIfLong(user), hashIfLong(clientId)])
    const rate = this.#rates.get(key) ?? new Rate(this.#windows)
    this.#rates.delete(key)
    this.#rates.set(key, rate)
    if (this.#rates.size > MAX_CLIENTS) {
      const [oldest = ''] = this.#rates.keys()
      this.#rates.delete(oldest)
    }
    return rate
  }
}

function hashIfLong(name: string): string {
  return name.length > LONGEST_NAME ? createHash('sha256').update(name).digest('hex') : name
}

/** The quotas that this broker enforces. */
export interface ClientQuotas {
  readonly produce: ClientQuotaManager
  readonly fetch: ClientQuotaManager
}

export function clientQuotas(
  config: BrokerConfig,
  image: () => Pick<MetadataImage, 'clientQuotas'>,
  clock: Clock = STEADY_CLOCK,
): ClientQuotas {
  const windows = {
    count: config.number('quota.window.num'),
    ms: config.number('quota.window.size.seconds') * 1000,
  }
  const quotas = (): ReadonlyMap<string, ClientQuota> => image().clientQuotas
  return {
    produce: new ClientQuotaManager({ name: 'producer_byte_rate', quotas, windows, clock }),
    fetch: new ClientQuotaManager({ name: 'consumer_byte_rate', quotas, windows, clock }),
  }
}
