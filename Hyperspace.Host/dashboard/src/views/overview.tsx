import { Card } from '../components'
import { useQuery } from '../data'
import { count } from '../format'
import { peer } from '../peer'
import { useWorkProblems } from './attention'
import { useJobs } from './jobs'
import { Evidence } from './evidence'
import { Findings } from './health'
import { MoneyPanel } from './money'
import { PeersPanel } from './peers'
import { LearningPanel } from './rewards'
import { WorkPanel } from './work'

/** The problems that need attention, and one panel each for peers, work, money and learning. */
export function Overview() {
  const stats = useQuery(() => peer.playbook.status({ days: 30 }).then(({ playbooks, statistics }) => ({ playbooks, ...statistics! })), 0, 30_000)
  const { held = 0, conflicting = 0 } = stats.data ?? {}
  const diagnosis = useQuery(() => peer.node.diagnose({ quick: true }), 0, 60_000)
  const jobs = useJobs()
  const work = useWorkProblems(jobs.data ?? [])
  const playbooks = stats.data?.playbooks ?? []
  const paused = playbooks.filter(playbook => playbook.verdict === 'harm' || playbook.frozenAt)
  // Playbooks have their own items below, with links.
  const findings = diagnosis.data?.findings.filter(finding => finding.part !== 'playbook') ?? []
  return (
    <>
      {findings.length + work.length + paused.length + held + conflicting > 0 && (
        <Card title="Needs attention">
          <ul class="problems">
            <Findings of={findings} />
            {paused.map(({ taskType, verdict }) => (
              <li key={taskType}>
                <span class="status warn">{verdict === 'harm' ? 'suspended' : 'frozen'}</span> <a href={`#/runs/${encodeURIComponent(taskType)}`}>The playbook of {taskType}</a>
              </li>
            ))}
            {work}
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
        <WorkPanel jobs={jobs} />
        <MoneyPanel />
        <LearningPanel playbooks={playbooks} />
      </div>
      {stats.data && <Evidence of={stats.data} />}
    </>
  )
}
