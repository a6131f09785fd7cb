import type { ManagedLog } from './managed-log.ts'

/** The open logs of a log directory by `topic-partition`, with an index by topic. */
export class OpenLogs extends Map<string, ManagedLog> {
  readonly #byTopic = new Map<string, Map<string, ManagedLog>>()

  ofTopic(topic: string): Iterable<ManagedLog> {
    return this.#byTopic.get(topic)?.values() ?? []
  }

  override set(name: string, managed: ManagedLog): this {
    const logs = this.#byTopic.get(managed.topic) ?? new Map<string, ManagedLog>()
    this.#byTopic.set(managed.topic, logs.set(name, managed))
    return super.set(name, managed)
  }

  override delete(name: string): boolean {
    const topic = this.get(name)?.topic
    if (topic === undefined) return false
    const logs = this.#byTopic.get(topic)
    logs?.delete(name)
    if (logs?.size === 0) this.#byTopic.delete(topic)
    return super.delete(name)
  }

  override clear(): void {
    this.#byTopic.clear()
    super.clear()
  }
}
