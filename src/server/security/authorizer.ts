import { InvalidConfigError } from '../../base/errors.ts'
import type { AccessControlEntryRecord } from '../../kafka/protocol/messages/access-control-entry-record.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { clientHost } from '../groups/client-host.ts'
import {
  type AccessControlList,
  type Operation,
  OPERATIONS,
  type Requester,
  type Resource,
} from '../../kafka/internal-topics/metadata/access-control-list.ts'
import { retryIfChanged, type Steps } from '../../base/concurrency/steps.ts'

/** The permissions of a request's client. */
export interface Rights {
  /**
   * Whether the client may perform an operation on a resource.
   * @param name the resource's name; by default that of the cluster
   */
  may(operation: Operation, resource: Resource, name?: string): boolean
  /**
   * Finds whether the client may perform the operation on at least one resource of the type. The
   * result is undefined if the ACLs keep changing during the search.
   */
  mayToAny(operation: Operation, resource: Resource): Steps<boolean | undefined>
}

/** The rights of a super user, and of every client of a broker without an authorizer. */
export const ALL_RIGHTS: Rights = { may: () => true, mayToAny: () => atOnce(true) }

/** The name of the only resource of type cluster. */
export const CLUSTER_NAME = 'kafka-cluster'

/** Kafka: security/authorizer/AclEntry.java, supportedOperations */
const SUPPORTED: Readonly<Record<'cluster' | 'group' | 'topic', readonly Operation[]>> = {
  topic: [
    'read',
    'write',
    'create',
    'describe',
    'delete',
    'alter',
    'describeConfigs',
    'alterConfigs',
  ],
  group: ['read', 'delete', 'describe', 'describeConfigs', 'alterConfigs'],
  cluster: [
    'create',
    'clusterAction',
    'describeConfigs',
    'alterConfigs',
    'idempotentWrite',
    'alter',
    'describe',
  ],
}

/**
 * Returns the operations that a client may perform on a resource, as a bit set by operation code.
 * Kafka: core/server/AuthHelper.scala
 */
export function authorizedOperations(
  rights: Rights,
  resource: keyof typeof SUPPORTED,
  name?: string,
): number {
  return SUPPORTED[resource]
    .filter((operation) => rights.may(operation, resource, name))
    .reduce((set, operation) => set | (1 << OPERATIONS[operation]), 0)
}

/**
 * Returns the {@link authorizedOperations} of the cluster, or 0 if the client may not describe it.
 */
export function clusterOperations(rights: Rights): number {
  return rights.may('describe', 'cluster') ? authorizedOperations(rights, 'cluster') : 0
}

/**
 * Decides what clients may do, from the ACLs in the metadata.
 *
 * Kafka: metadata/authorizer/StandardAuthorizer.java
 */
export class Authorizer {
  readonly #list: () => AccessControlList
  readonly #superUsers: ReadonlySet<string>
  readonly #allowsIfNoAclFound: boolean

  constructor(options: {
    readonly list: () => AccessControlList
    /** The value of `super.users`, who may do everything. */
    readonly superUsers: string
    /** The value of `allow.everyone.if.no.acl.found`. */
    readonly allowsUnlisted: boolean
  }) {
    this.#list = options.list
    this.#superUsers = parseSuperUsers(options.superUsers)
    this.#allowsIfNoAclFound = options.allowsUnlisted
  }

  get acls(): AccessControlList {
    return this.#list()
  }

  get entries(): Iterable<AccessControlEntryRecord> {
    return this.#list().values()
  }

  /**
   * Returns the rights of a user.
   * @param address the remote address of the client's socket
   */
  rightsOf(user: string, address: string | undefined): Rights {
    const principal = `User:${user}`
    if (this.#superUsers.has(principal)) return ALL_RIGHTS
    const requester: Requester = { principal, host: clientHost(address).slice(1) }
    const may: Rights['may'] = (operation, resource, name = CLUSTER_NAME) =>
      this.#list().allows(requester, operation, resource, name) ?? this.#allowsIfNoAclFound
    return {
      may,
      mayToAny: (operation, resource) =>
        // As in Kafka's `authorizeByResourceType`, an arbitrary name is tried before the ACLs are
        // searched.
        may(operation, resource, 'hardcode')
          ? atOnce(true)
          : retryIfChanged<boolean | undefined>(
              () => [this.#list(), this.#list().revision],
              () => this.#list().allowsAny(requester, operation, resource),
              () => undefined,
            ),
    }
  }
}

export const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

/**
 * Returns the authorizer that `authorizer.class.name` switches on, or undefined if that config is
 * empty.
 * @param isRequired whether to return an authorizer even without the config
 * @throws InvalidConfigError for any class but Kafka's StandardAuthorizer
 */
export function configuredAuthorizer(
  config: BrokerConfig,
  list: () => AccessControlList,
  isRequired = false,
): Authorizer | undefined {
  const name = config.get('authorizer.class.name')
  if (name !== '' && name !== STANDARD_AUTHORIZER) {
    throw new InvalidConfigError(
      `authorizer.class.name is ${name}, which kafkats does not support`,
      {
        hint: `it has ${STANDARD_AUTHORIZER}`,
      },
    )
  }
  if (name === '' && !isRequired) return undefined
  const allowsUnlisted = config.boolean('allow.everyone.if.no.acl.found')
  return new Authorizer({ list, superUsers: config.get('super.users'), allowsUnlisted })
}

/**
 * Parses `super.users`.
 * @throws InvalidConfigError for a principal without a type, such as `User:`
 */
function parseSuperUsers(text: string): ReadonlySet<string> {
  const names = text.split(';').map((name) => name.trim())
  const given = names.filter((name) => name !== '')
  for (const name of given) {
    if (name.includes(':')) continue
    throw new InvalidConfigError(`super.users has ${JSON.stringify(name)}, not User:${name}`)
  }
  return new Set(given)
}

function* atOnce(answer: boolean): Steps<boolean> {
  yield* []
  return answer
}
