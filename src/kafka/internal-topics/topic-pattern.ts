import { NamePattern } from '../../base/text/name-pattern.ts'
import { byTopic, isKafkaInternalTopic } from './internal-topics.ts'
import { namesText } from './placement/notes.ts'

/** One value of a flag such as `--topic`: a topic's name, or an expression that selects topics. */
export class TopicPattern extends NamePattern {
  constructor(text: string, flag = '--topic') {
    super(text, flag, 'topic')
  }

  /**
   * Throws InvalidArgumentError if the pattern does not select a topic that it would select as a
   * shell's glob or in kcat, because the user probably meant that topic too. Kafka's internal
   * topics are ignored.
   * @param others the topics that no value of the flag has selected
   */
  refuseLeftOut(others: readonly string[]): void {
    const leftOut = others
      .filter((it) => !isKafkaInternalTopic(it) && this.mayMean(it))
      .sort(byTopic)
    if (leftOut.length > 0) throw this.leftOutError(namesText(leftOut))
  }
}
