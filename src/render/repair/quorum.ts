import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { QuorumRevival } from '../../operations/recover/quorum/run.ts'
import { sentence } from '../format.ts'
import { wrap } from '../wrap.ts'
import { passiveVerb, repairText, type RepairTextOptions } from './result.ts'

/**
 * Renders the result of `recover --only-voter`, which makes one node the only voter of a KRaft
 * quorum that has lost its majority: the repair, its effect on the partitions, and how to start the
 * cluster.
 */
export function revivalText(result: QuorumRevival, layout: RepairTextOptions = {}): string {
  const { width = 80 } = layout
  const { voter, wasOnlyVoter, source, epoch, warnings, losses, strays, mayLackLeader } =
    result.quorum
  const isPlan = result.dryRun === true
  const copy = source === result.partition ? 'its own metadata' : `the metadata of ${source}`
  const paragraphs = [
    wasOnlyVoter
      ? `Node ${voter.id} is the only voter already.`
      : `Node ${voter.id} ${isPlan ? 'would become' : 'is now'} the only voter, in epoch ${epoch}, with ${copy}.`,
    ...[...warnings, ...losses].map(sentence),
    strays.length > 0 &&
      `The metadata does not list ${namesText(strays)}, which Kafka will rename as strays.`,
    mayLackLeader.length > 0 &&
      `These partitions may have no leader, because no named broker was in sync and stopped cleanly: ${namesText(mayLackLeader)}. If they have none once all surviving brokers run, use kafka-leader-election.sh with --election-type unclean.`,
    isPlan && losses.length > 0 && 'This repair needs --accept-loss.',
  ].filter((each) => each !== false)
  const steps = nextSteps(result).map(
    (step, i) => `${i + 1}. ${wrap(step, width - 3).replaceAll('\n', '\n   ')}`,
  )
  const effects =
    result.filesChanged.length === 0 ? [] : [`the metadata log ${passiveVerb(1, result)} rewritten`]
  return `${[repairText(result, layout, effects).trimEnd(), ...paragraphs.map((each) => wrap(each, width)), ['After the repair:', ...steps].join('\n')].join('\n\n')}\n`
}

function nextSteps({ quorum: { voter } }: QuorumRevival): readonly string[] {
  const [address = 'its controller listener'] = voter.listeners.map(
    ({ host, port }) => `${host.includes(':') ? `[${host}]` : host}:${port}`,
  )
  return [
    `Keep the lost controllers off, and start node ${voter.id} first.`,
    `On each node whose copy you have not given, move __cluster_metadata-0 out of the log directory. If node ${voter.id} is a new voter, do so on the former voters too, or they do not find it.`,
    `Set controller.quorum.bootstrap.servers to ${address} on the other nodes, and start them. Writes with acks=all need min.insync.replicas brokers.`,
    'Format each new controller with --no-initial-controllers, start it, and run kafka-metadata-quorum.sh add-controller.',
  ]
}
