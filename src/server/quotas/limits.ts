import { type ClientQuota, quotaKey } from '../../internal-topics/metadata/image.ts'

/** A client as quotas see it. */
export interface QuotaClient {
  readonly user: string
  /** Empty if the client does not name itself. */
  readonly clientId: string
}

/** A limit, and whose requests count towards it together: empty where it does not matter. */
export interface Limit extends QuotaClient {
  readonly bound: number
}

/** A name, null for the default of all names, undefined if the entity has no such part. */
type Name = string | null | undefined

/** The values of one quota, such as `producer_byte_rate`, by user and client id. It looks at no more entities than may apply. */
export class QuotaLimits {
  readonly #quotas: ReadonlyMap<string, ClientQuota>
  readonly #name: string

  /** @param quotas by `quotaKey` */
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

  /** The most specific one that applies. Kafka: core/server/ClientQuotaManager.scala, DefaultQuotaCallback */
  of({ user, clientId }: QuotaClient): Limit | undefined {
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
