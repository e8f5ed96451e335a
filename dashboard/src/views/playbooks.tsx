import type { Bullet } from '../../../sdk/typescript/src/api'
import { useQuery } from '../data'
import { number } from '../format'
import { QueryResult, Card, Empty } from '../components'
import { peer } from '../peer'
import { Growth } from './growth'

export function Playbooks({ rest: [selected] }: { rest: string[] }) {
  const types = useQuery(() => peer.learning.taskTypes({ limit: 200 }), 0, 5000)
  const activeType = selected ?? types.data?.find(t => t.followed)?.taskType
  return (
    <div class="columns wide-right">
      <Card title="Task types">
        <QueryResult of={types}>
          {list =>
            list.length === 0 ? (
              <Empty title="No playbooks yet">
                Playbooks are built from recorded runs. Run <code>hyperspace learn import</code> to create one from your agents' transcripts.
              </Empty>
            ) : (
              <ul class="choices">
                {list.map(t => (
                  <li key={t.taskType}>
                    <a href={`#/playbooks/${encodeURIComponent(t.taskType)}`} aria-current={t.taskType === activeType ? 'true' : undefined}>
                      <b>{t.taskType}</b>
                      <small>{[t.followed && 'following', t.peers > 0 && `followed by ${number(t.peers)} of your peers`].filter(Boolean).join(' · ')}</small>
                    </a>
                  </li>
                ))}
              </ul>
            )
          }
        </QueryResult>
      </Card>
      {activeType && <Playbook taskType={activeType} />}
    </div>
  )
}

function Playbook({ taskType }: { taskType: string }) {
  const playbook = useQuery(() => peer.learning.playbook({ taskType }), taskType, 5000)
  return (
    <Card title={taskType}>
      <QueryResult of={playbook}>
        {({ bullets }) =>
          bullets.length === 0 ? (
            <Empty title="No bullets yet">Bullets are lessons learned by comparing successful runs with failed runs.</Empty>
          ) : (
            <>
              <Growth bullets={bullets} />
              {[...new Set(bullets.map(b => b.section))].map(section => (
                <section key={section}>
                  <h3>{section}</h3>
                  <ul class="bullets">
                    {bullets
                      .filter(b => b.section === section)
                      .map(b => (
                        <BulletItem key={b.id} of={b} />
                      ))}
                  </ul>
                </section>
              ))}
            </>
          )
        }
      </QueryResult>
    </Card>
  )
}

const BulletItem = ({ of: bullet }: { of: Bullet }) => (
  <li>
    <p>{bullet.text}</p>
    <small>
      {bullet.helpful > 0 && <span class="good">helpful {number(bullet.helpful)} ×</span>}
      {bullet.harmful > 0 && <span class="bad">harmful {number(bullet.harmful)} ×</span>}
      <span>
        {number(bullet.authors)} {bullet.authors === 1 ? 'contributing peer' : 'contributing peers'}
      </span>
    </small>
  </li>
)
