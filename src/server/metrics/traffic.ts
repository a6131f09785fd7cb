/** The records and bytes that were written to and read from a topic since the broker started. */
export interface TopicTraffic {
  messagesIn: number
  bytesIn: number
  bytesOut: number
}

/** Counts the traffic of each topic, as Kafka's BrokerTopicMetrics does. */
export class Traffic {
  readonly topics = new Map<string, TopicTraffic>()

  appended(topic: string, messages: number, bytes: number): void {
    const own = this.#trafficOf(topic)
    own.messagesIn += messages
    own.bytesIn += bytes
  }

  sent(topic: string, bytes: number): void {
    this.#trafficOf(topic).bytesOut += bytes
  }

  removed(topic: string): void {
    this.topics.delete(topic)
  }

  #trafficOf(topic: string): TopicTraffic {
    let own = this.topics.get(topic)
    if (own === undefined) {
      own = { messagesIn: 0, bytesIn: 0, bytesOut: 0 }
      this.topics.set(topic, own)
    }
    return own
  }
}
