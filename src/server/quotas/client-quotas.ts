import { createHash } from 'node:crypto'
import type { ClientQuota, MetadataImage } from '../../internal-topics/metadata/image.ts'
import { type Clock, STEADY_CLOCK } from '../scheduling/clock.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { RequestContext } from '../network/request-context.ts'
import { type Limit, QuotaLimits } from './limits.ts'
import { Rate, type Windows } from './rate.ts'

/** Clients whose rates are remembered; the one that was silent for longest is forgotten first. */
const MAX_CLIENTS = 10_000
/** A longer name is remembered by its hash. */
const LONGEST_NAME = 200
const MAX_INT32 = 0x7fffffff

/** Whose request it is, and the connection that has to wait. */
interface Requester extends Pick<RequestContext, 'clientId'> {
  readonly session: Pick<RequestContext['session'], 'principal'>
  readonly connection: Pick<RequestContext['connection'], 'mute'>
}

/**
 * One quota of all clients: how much they have used of it, and how long they have to wait. It costs nothing unless one is set.
 *
 * Kafka: core/server/ClientQuotaManager.scala
 */
export class ClientQuotaManager {
  readonly #name: string
  readonly #quotas: () => ReadonlyMap<string, ClientQuota>
  readonly #windows: Windows
  readonly #clock: Clock
  /** What applied to the last request of each connection, and under which quotas. */
  readonly #last = new WeakMap<
    object,
    {
      readonly quotas: WeakRef<object>
      readonly user: string
      readonly clientId: string | null
      readonly limit: Limit | undefined
    }
  >()
  /** By whose requests count together, the last one last. */
  readonly #rates = new Map<string, Rate>()

  /** @param options.name such as `producer_byte_rate` */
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
  concerns(client: Requester): boolean {
    return this.#limitOf(client) !== undefined
  }

  /** Counts a request that was carried out. @returns for how many milliseconds no other is taken from the connection */
  charge(client: Requester, value: number): number {
    return this.#record(client, value, { keepsExcess: true })
  }

  /**
   * Counts an answer, unless it would be too much now.
   * @returns 0, or after how many milliseconds the client may ask again; until then no request is taken from the connection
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
    if (excessMs > 0 && !keepsExcess) rate.record(-value, now)
    return this.#mute(client, excessMs)
  }

  /** More than this at once makes a client wait whatever it has used before. */
  mostAtOnce(client: Requester): number {
    const { count, ms } = this.#windows
    const bound = this.#limitOf(client)?.bound ?? Infinity
    // A quota may be NaN, which Java turns into 0.
    return Math.min(MAX_INT32, Math.floor((bound * (count - 1) * ms) / 1000)) || 0
  }

  /** The answer is sent at once, with the time in it. Kafka: KIP-219 */
  #mute({ connection }: Requester, excessMs: number): number {
    const ms = Math.min(MAX_INT32, excessMs)
    if (ms > 0) connection.mute(ms, this.#clock)
    return ms
  }

  #limitOf({ session, clientId }: Requester): Limit | undefined {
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

  #rateOf({ user, clientId }: Limit): Rate {
    const key = JSON.stringify([short(user), short(clientId)])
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

function short(name: string): string {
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
