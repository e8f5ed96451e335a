import { Card, Status } from '../components'
import { useQuery } from '../data'
import { count } from '../format'
import { peer } from '../peer'
import { isSubtask } from './batches'
import { Evidence } from './evidence'
import { Findings } from './health'
import { MoneyPanel } from './money'
import { PeersPanel } from './peers'
import { LearningPanel } from './rewards'
import { WorkPanel } from './work'

const maxQuestions = 1000

/** The problems that need attention, and one panel each for peers, work, money and learning. */
export function Overview() {
  const stats = useQuery(() => peer.playbook.status({ days: 30 }).then(({ playbooks, statistics }) => ({ playbooks, ...statistics! })), 0, 30_000)
  const { held = 0, conflicting = 0 } = stats.data ?? {}
  const diagnosis = useQuery(() => peer.node.diagnose(), 0, 60_000)
  const asking = useQuery(() => peer.recursive.list({ status: 'input-required', limit: maxQuestions }), 0, 3000).data ?? []
  const waiting = asking.filter(task => !isSubtask(task))
  const playbooks = stats.data?.playbooks ?? []
  const paused = playbooks.filter(playbook => playbook.verdict === 'harm' || playbook.frozenAt)
  // Playbooks have their own items below, with links.
  const findings = diagnosis.data?.findings.filter(finding => finding.part !== 'playbook') ?? []
  return (
    <>
      {findings.length + waiting.length + paused.length + held + conflicting > 0 && (
        <Card title="Needs attention">
          <ul class="problems">
            <Findings of={findings} />
            {paused.map(({ taskType, verdict }) => (
              <li key={taskType}>
                <span class="status warn">{verdict === 'harm' ? 'suspended' : 'frozen'}</span> <a href={`#/runs/${encodeURIComponent(taskType)}`}>The playbook of {taskType}</a>
              </li>
            ))}
            {waiting[0] && (
              <li>
                <Status of="input-required" /> <a href={`#/tasks/${waiting[0].taskId}`}>{asking.length === maxQuestions && 'At least '}{count(waiting.length, 'task')} waiting for your answer</a>
              </li>
            )}
            {held + conflicting > 0 && (
              <li class="links">
                <span class="status warn">lessons</span>
                {held > 0 && <a href="#/lessons/held">{count(held, 'held lesson')} to review</a>}
                {conflicting > 0 && <a href="#/lessons/conflicting">{count(conflicting, 'lesson')} may contradict an earlier one</a>}
              </li>
            )}
          </ul>
        </Card>
      )}
      <div class="panels">
        <PeersPanel />
        <WorkPanel />
        <MoneyPanel />
        <LearningPanel playbooks={playbooks} />
      </div>
      {stats.data && <Evidence of={stats.data} />}
    </>
  )
}
