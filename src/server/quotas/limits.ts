/**
 * Finds the quota that applies to a client, by Kafka's order of precedence among users, client ids
 * and their defaults.
 */
import { type ClientQuota, quotaKey } from '../../kafka/internal-topics/metadata/image.ts'

/** The identity by which a client's quota is chosen. */
export interface QuotaClient {
  readonly user: string
  /** The client id, which is empty if the client sends none. */
  readonly clientId: string
}

/**
 * A limit per second, with the user and client id whose requests share it. Either is empty if the
 * quota does not depend on it.
 */
export interface QuotaLimit extends QuotaClient {
  readonly bound: number
}

/**
 * One part of a quota entity: a name, null for the default, or undefined if the entity has no such
 * part.
 */
type Name = string | null | undefined

/**
 * Looks up the values of one quota, such as `producer_byte_rate`, by user and client id. It reads
 * only the entities that could apply, and never scans all.
 */
export class QuotaLimits {
  readonly #quotas: ReadonlyMap<string, ClientQuota>
  readonly #name: string

  /** @param quotas all client quotas, by `quotaKey` */
  constructor(quotas: ReadonlyMap<string, ClientQuota>, name: string) {
    this.#quotas = quotas
    this.#name = name
  }

  #boundOf(user: Name, clientId: Name): number | undefined {
    const entity = new Map<string, string | null>()
    if (user !== undefined) entity.set('user', user)
    if (clientId !== undefined) entity.set('client-id', clientId)
    return this.#quotas.get(quotaKey(entity))?.values.get(this.#name)
  }

  /**
   * Returns the most specific limit that applies, or undefined if none does. Kafka:
   * core/server/ClientQuotaManager.scala, DefaultQuotaCallback
   */
  of({ user, clientId }: QuotaClient): QuotaLimit | undefined {
    // For the user and then for the client id, try the name itself, the default (null) and an
    // entity without that part (undefined).
    const clients: readonly Name[] = clientId === '' ? [undefined] : [clientId, null, undefined]
    for (const userName of [user, null, undefined]) {
      for (const clientName of clients) {
        const bound = this.#boundOf(userName, clientName)
        if (bound === undefined) continue
        return {
          user: userName === undefined ? '' : user,
          clientId: clientName === undefined ? '' : clientId,
          bound,
        }
      }
    }
    return undefined
  }
}
