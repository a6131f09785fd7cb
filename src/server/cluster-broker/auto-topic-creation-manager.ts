import { refusal } from '../../kafka/client/refusal.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import { FRAME_SIZE_BYTES, readResponse, writeRequest } from '../../kafka/protocol/frame.ts'
import type {
  CreatableTopic,
  CreateTopicsRequest,
} from '../../kafka/protocol/messages/create-topics-request.ts'
import type { CreateTopicsResponse } from '../../kafka/protocol/messages/create-topics-response.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerSetting } from '../config/broker-settings.ts'
import type { RequestContext } from '../network/request-context.ts'
import { SHARE_STATE_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { type InternalTopic, internalTopic } from '../topics/internal-topics.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { CREATE_TOPICS } from '../../kafka/client/exchanges.ts'
import { ENVELOPE } from './exchanges.ts'
import { envelopeOf } from './forwarding.ts'

const CREATION_MS = 30_000
/** The most topics that are being created at a time. Further names are dropped, and clients request them again. */
const MAX_AT_ONCE = 1000
/** The internal topics of a cluster. Only its Kafka brokers have share groups, and create their topic themselves. */
type ClusterTopic = Exclude<InternalTopic, typeof SHARE_STATE_TOPIC>
const REPLICAS: Readonly<Record<ClusterTopic, BrokerSetting>> = {
  __consumer_offsets: 'offsets.topic.replication.factor',
  __transaction_state: 'transaction.state.log.replication.factor',
}

/**
 * Asks the controllers to create the topics that clients or coordinators need. No request waits for that: clients
 * retry until the topic exists.
 *
 * Kafka: core/server/AutoTopicCreationManager.scala
 */
export class AutoTopicCreationManager {
  readonly #channel: Pick<ControllerChannel, 'send' | 'lastVersionOf'>
  readonly #config: BrokerConfig
  readonly #onFailure: (error: unknown) => void
  /** The topics whose creation is under way, so that many clients cause one request. */
  readonly #creating = new Set<string>()

  constructor(options: {
    readonly channel: Pick<ControllerChannel, 'send' | 'lastVersionOf'>
    readonly config: BrokerConfig
    readonly onFailure: (error: unknown) => void
  }) {
    this.#channel = options.channel
    this.#config = options.config
    this.#onFailure = options.onFailure
  }

  /**
   * Starts to create the topics, except those whose creation is under way.
   * @param client the request whose ACLs apply to the creation; undefined for a topic that the
   * broker itself needs
   */
  create(names: readonly string[], client?: RequestContext): void {
    const missing = names
      .filter((name) => name !== SHARE_STATE_TOPIC && !this.#creating.has(name))
      .filter((name, i) => i + this.#creating.size < MAX_AT_ONCE || isInternal(name))
    if (missing.length === 0) return
    for (const name of missing) this.#creating.add(name)
    void this.#request(missing, client)
      .catch((error: unknown) => this.#onFailure(error))
      .finally(() => {
        for (const name of missing) this.#creating.delete(name)
      })
  }

  async #request(names: readonly string[], client: RequestContext | undefined): Promise<void> {
    const topics = names.map((name) => this.#topic(name))
    const request = { topics, timeoutMs: CREATION_MS, validateOnly: false }
    const answer =
      client === undefined
        ? await this.#channel.send(CREATE_TOPICS, request, {
            isFromInactiveController,
            giveUpMs: CREATION_MS,
          })
        : await this.#requestFor(client, request)
    for (const { name, errorCode, errorMessage } of answer.topics) {
      const error = errorName(errorCode)
      if (error === 'NONE' || error === 'TOPIC_ALREADY_EXISTS') continue
      this.#onFailure(this.#refused(name, error, errorMessage ?? null))
    }
  }

  async #requestFor(
    client: RequestContext,
    request: CreateTopicsRequest,
  ): Promise<CreateTopicsResponse> {
    const { lastVersion, request: message, response } = CREATE_TOPICS
    const apiVersion = Math.min(
      lastVersion,
      this.#channel.lastVersionOf(message.apiKey) ?? lastVersion,
    )
    const header = { apiVersion, correlationId: 0, clientId: client.clientId }
    const frame = writeRequest(message, header, request).subarray(FRAME_SIZE_BYTES)
    const { errorCode, responseData } = await this.#channel.send(
      ENVELOPE,
      envelopeOf(client, frame),
      {
        isFromInactiveController: isNotController,
        giveUpMs: CREATION_MS,
      },
    )
    if (errorCode !== ERROR_CODES.NONE || !Buffer.isBuffer(responseData)) {
      const names = request.topics.map(({ name }) => name).join(', ')
      throw refusal(errorName(errorCode), `the controllers do not create ${names}`)
    }
    return readResponse(response, responseData, apiVersion).value
  }

  #topic(name: string): CreatableTopic {
    const common = { name, assignments: [] }
    if (!isInternal(name)) {
      return {
        ...common,
        numPartitions: this.#config.number('num.partitions'),
        replicationFactor: this.#config.number('default.replication.factor'),
        configs: [],
      }
    }
    const { partitionCount: numPartitions, configs } = internalTopic(name, this.#config)
    const own = {
      __consumer_offsets: [],
      __transaction_state: [
        ['min.insync.replicas', this.#config.get('transaction.state.log.min.isr')],
        ['unclean.leader.election.enable', 'false'],
      ],
    } as const
    return {
      ...common,
      numPartitions,
      replicationFactor: this.#config.number(REPLICAS[name]),
      configs: [...configs, ...own[name]].map(([setting, value]) => ({ name: setting, value })),
    }
  }

  #refused(name: string, error: ErrorName, message: string | null): Error {
    const setting = isInternal(name) ? REPLICAS[name] : 'default.replication.factor'
    const count = this.#config.number(setting)
    const reason = message === null ? '' : `: ${message}`
    return error === 'INVALID_REPLICATION_FACTOR'
      ? refusal(error, `the controllers do not create ${name} with ${count} replicas`, {
          hint: `--broker-config ${setting}=N asks for fewer`,
        })
      : refusal(error, `the controllers do not create ${name}${reason}`)
  }
}

function isFromInactiveController({ topics }: CreateTopicsResponse): boolean {
  return topics.some(({ errorCode }) => errorCode === ERROR_CODES.NOT_CONTROLLER)
}

function isInternal(name: string): name is ClusterTopic {
  return Object.hasOwn(REPLICAS, name)
}
