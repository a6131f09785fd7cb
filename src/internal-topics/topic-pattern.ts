import { NamePattern } from '../base/text/name-pattern.ts'
import { byTopic, isKafkasOwn } from './internal-topics.ts'
import { namesText } from './placement/notes.ts'

/** A topic's name, or an expression for topics. */
export class TopicPattern extends NamePattern {
  constructor(text: string, flag = '--topic') {
    super(text, flag, 'topic')
  }

  /**
   * Throws InvalidArgumentError if a shell or kcat would choose one of these topics, because the
   * user probably means it too.
   * @param others the topics that no name or expression of the flag has chosen
   */
  refuseLeftOut(others: readonly string[]): void {
    const leftOut = others.filter((it) => !isKafkasOwn(it) && this.mayMean(it)).sort(byTopic)
    if (leftOut.length > 0) throw this.leftOutError(namesText(leftOut))
  }
}
