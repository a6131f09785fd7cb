/**
 * An index of topic names by their names in Kafka's metrics, where `_` replaces `.`. Two topics
 * whose names differ only in those characters would share their metrics, so the second is refused.
 * The index makes that check independent of the number of topics.
 *
 * Kafka: common/internals/Topic.java, hasCollision
 */
export class MetricNames {
  readonly #byMetricName = new Map<string, Set<string>>()

  constructor(names: Iterable<string>) {
    for (const name of names) this.add(name)
  }

  add(name: string): void {
    const key = metricName(name)
    const names = this.#byMetricName.get(key)
    if (names === undefined) this.#byMetricName.set(key, new Set([name]))
    else names.add(name)
  }

  delete(name: string): void {
    const key = metricName(name)
    const names = this.#byMetricName.get(key)
    names?.delete(name)
    if (names?.size === 0) this.#byMetricName.delete(key)
  }

  /** Returns another topic with the same metric name, or undefined if there is none. */
  collision(name: string): string | undefined {
    for (const other of this.#byMetricName.get(metricName(name)) ?? []) {
      if (other !== name) return other
    }
    return undefined
  }
}

function metricName(name: string): string {
  return name.replaceAll('.', '_')
}
