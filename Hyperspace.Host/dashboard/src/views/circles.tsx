import { useState } from 'preact/hooks'
import type { Circle, CircleMember, OpenTicket } from '../../../../sdk/typescript/src/api'
import { Card, Commands, Confirm, Dialog, type DialogProps, Empty, Field, Form, Peer, QueryResult, Status, When } from '../components'
import { refreshNames, useQuery } from '../data'
import { peer } from '../peer'

type Change =
  | { kind: 'create' | 'join' | 'trust' }
  | { kind: 'invite' | 'leave'; circle: string }
  | { kind: 'review'; circle: string; isOn: boolean }
  | { kind: 'promote' | 'remove'; circle: string; member: CircleMember }
  | { kind: 'revoke'; circle: string; ticketId: string }
  | { kind: 'clear'; peerId: string }

const pollInterval = 3000

async function loadCircles() {
  const circles = await peer.circle.list()
  return Promise.all(circles.map(async circle => ({
    circle,
    members: await peer.circle.members({ name: circle.name }),
    tickets: circle.role === 'admin' ? await peer.circle.tickets({ name: circle.name }) : [],
  })))
}

export function Circles() {
  const circles = useQuery(loadCircles, 0, pollInterval)
  const settings = useQuery(() => peer.trust.list(), 0, pollInterval)
  const [change, setChange] = useState<Change>()
  const onClose = () => setChange(undefined)
  const onDone = () => {
    onClose()
    circles.refresh()
    settings.refresh()
    refreshNames()
  }
  return (
    <>
      <Card
        title="Your circles"
        note={
          <span class="actions">
            <button onClick={() => setChange({ kind: 'join' })}>Join with a ticket</button>
            <button class="primary" onClick={() => setChange({ kind: 'create' })}>Create a circle</button>
          </span>
        }
      >
        <QueryResult of={circles}>
          {list =>
            list.length === 0 ? (
              <Empty title="No circles yet">A circle is a private group of peers, such as your team or your own devices. Without one, your runs, lessons and notes stay private.</Empty>
            ) : (
              <p class="muted">Members share runs, lessons and notes, and give each other credit. Other peers cannot read a circle’s records.</p>
            )
          }
        </QueryResult>
      </Card>
      {circles.data?.map(loaded => <Members key={loaded.circle.name} {...loaded} setChange={setChange} />)}
      <Card title="Trusted and blocked peers" note={<button onClick={() => setChange({ kind: 'trust' })}>Trust or block a peer</button>}>
        <QueryResult of={settings}>
          {list =>
            list.length === 0 ? (
              <Empty title="No trusted or blocked peers">Every peer outside your circles is a stranger.</Empty>
            ) : (
              <table>
                <thead>
                  <tr>
                    <th>Peer</th>
                    <th>Relation</th>
                    <th><span class="sr-only">Actions</span></th>
                  </tr>
                </thead>
                <tbody>
                  {list.map(({ peerId, relation }) => (
                    <tr key={peerId}>
                      <td><Peer id={peerId} /></td>
                      <td><Status of={relation} /></td>
                      <td class="actions">
                        <button aria-label={`Clear the setting for ${peerId}`} onClick={() => setChange({ kind: 'clear', peerId })}>Clear</button>
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            )
          }
        </QueryResult>
      </Card>
      {change && <ChangeDialog change={change} onClose={onClose} onDone={onDone} />}
    </>
  )
}

function Members({ circle, members, tickets, setChange }: { circle: Circle; members: CircleMember[]; tickets: OpenTicket[]; setChange(change: Change): void }) {
  const isAdmin = circle.role === 'admin'
  return (
    <Card
      title={circle.isDefault ? `${circle.name} (default)` : circle.name}
      note={
        <span class="actions">
          {isAdmin && <button aria-label={`Invite a peer to ${circle.name}`} onClick={() => setChange({ kind: 'invite', circle: circle.name })}>Invite</button>}
          {isAdmin && <button aria-label={`Lesson review: ${circle.reviewLessons ? 'on' : 'off'}, in ${circle.name}`} onClick={() => setChange({ kind: 'review', circle: circle.name, isOn: !circle.reviewLessons })}>Lesson review: {circle.reviewLessons ? 'on' : 'off'}</button>}
          <button aria-label={`Leave ${circle.name}`} onClick={() => setChange({ kind: 'leave', circle: circle.name })}>Leave</button>
        </span>
      }
    >
      {circle.problems.map(problem => <p key={problem} class="warn" role="status">{problem}</p>)}
      {members.length > 0 && (
        <div class="scroll" tabIndex={0} role="region" aria-label={`Members of ${circle.name}`}>
          <table class="stack">
            <thead>
              <tr>
                <th>Member</th>
                <th>Role</th>
                <th>Status</th>
                <th>Last sync</th>
                <th>Version</th>
                <th>Peer ID</th>
                <th><span class="sr-only">Actions</span></th>
              </tr>
            </thead>
            <tbody>
              {members.map(member => (
                <tr key={member.peerId}>
                  <td class="long"><b>{member.displayName}</b>{member.person !== member.displayName && <span class="muted"> linked to {member.person}</span>}</td>
                  <td data-name="Role">{member.role}{member.expiresAt && <>, guest, expires <When at={member.expiresAt} /></>}</td>
                  <td data-name="Status"><Status of={member.status} /></td>
                  <td data-name="Last sync">{member.lastSync ? <When at={member.lastSync} /> : '–'}</td>
                  <td data-name="Version">{member.version}</td>
                  <td class="muted long"><code>{member.peerId}</code></td>
                  <td class="actions">
                    {isAdmin && member.role !== 'admin' && !member.expiresAt && (
                      <button aria-label={`Promote ${member.displayName}`} onClick={() => setChange({ kind: 'promote', circle: circle.name, member })}>Promote</button>
                    )}
                    {isAdmin && member.status !== 'this peer' && !(member.expiresAt && member.role === 'reader') && (
                      <button aria-label={`Remove ${member.displayName}`} onClick={() => setChange({ kind: 'remove', circle: circle.name, member })}>Remove</button>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {tickets.map(ticket => (
        <p key={ticket.id}>
          Ticket <code>{ticket.id}</code> from {ticket.issuedBy} admits {ticket.reusable ? `${ticket.guests ? 'guest ' : ''}${ticket.role}s` : `one ${ticket.role}`}, and expires <When at={ticket.expiresAt} />{' '}
          <button aria-label={`Revoke ticket ${ticket.id}`} onClick={() => setChange({ kind: 'revoke', circle: circle.name, ticketId: ticket.id })}>Revoke</button>
        </p>
      ))}
    </Card>
  )
}

function ChangeDialog({ change, ...dialog }: DialogProps & { change: Change }) {
  switch (change.kind) {
    case 'create':
      return <CreateDialog {...dialog} />
    case 'join':
      return <Commands {...dialog} title="Join a circle" commands={['circle join TICKET']} />
    case 'trust':
      return <Commands {...dialog} title="Trust or block a peer" commands={['trust PEER', 'block PEER']} />
    case 'invite':
      return <Commands {...dialog} title={`Invite a peer to ${change.circle}`} commands={[`circle invite ${change.circle}`]} />
    case 'review':
      return (
        <Confirm {...dialog} title={`Turn lesson review ${change.isOn ? 'on' : 'off'}?`} action={change.isOn ? 'Turn on' : 'Turn off'} submit={() => peer.circle.configure({ name: change.circle, reviewLessons: change.isOn })}>
          {change.isOn ? `At every member of ${change.circle}, another member’s new lessons and tools reach agents only after an admin approves them. You can turn this off again.` : `At every member of ${change.circle}, new lessons and tools reach agents without an admin’s approval. You can turn this on again.`}
        </Confirm>
      )
    case 'leave':
      return (
        <Confirm {...dialog} title={`Leave ${change.circle}?`} action="Leave" danger submit={() => peer.circle.leave({ name: change.circle })}>
          The other members’ runs, lessons and notes are erased from this peer, and your own become private here. The members keep the records that you have shared. To join again, you need a new ticket. The only admin must first promote another member.
        </Confirm>
      )
    case 'promote':
      return <Commands {...dialog} title={`Promote ${change.member.displayName}`} commands={[`circle promote ${change.circle} ${change.member.peerId}`]} />
    case 'remove':
      return <RemoveDialog {...dialog} circle={change.circle} member={change.member} />
    case 'revoke':
      return (
        <Confirm {...dialog} title="Revoke the ticket?" action="Revoke" danger submit={() => peer.circle.revoke({ name: change.circle, ticketId: change.ticketId })}>
          The ticket admits no further peers, and its guest readers lose access. Members who joined with it stay. This cannot be undone, but you can issue a new ticket.
        </Confirm>
      )
    case 'clear':
      return <Commands {...dialog} title="Clear the setting" commands={[`trust ${change.peerId} --undo`]} />
  }
}

function RemoveDialog({ circle, member, ...props }: DialogProps & { circle: string; member: CircleMember }) {
  const [changed, setChanged] = useState<Circle>()
  const remove = () => peer.circle.remove({ name: circle, peerId: member.peerId })
  return changed ? (
    <Dialog key="removed" title="Member removed" onClose={props.onDone}>
      <form method="dialog">
        {changed.effects?.map(effect => <p key={effect}>{effect}</p>)}
        <footer>
          <button class="primary">Done</button>
        </footer>
      </form>
    </Dialog>
  ) : (
    <Confirm {...props} title={`Remove ${member.displayName}?`} action="Remove" danger submit={async () => setChanged(await remove())} onDone={() => {}}>
      {`${member.displayName} receives nothing more from ${circle}, and keeps the records that it already has. Every other member gets a new key. Removing a person’s last device also revokes all tickets. To return, the peer needs a new ticket.`}
    </Confirm>
  )
}

function CreateDialog(props: DialogProps) {
  const [name, setName] = useState('')
  const [created, setCreated] = useState<Circle>()
  return created ? (
    <Dialog key="created" title="Get a recovery key" onClose={props.onDone}>
      <form method="dialog">
        <p>The key restores the circle if its admins are lost. A browser cannot read it. Use a terminal:</p>
        <pre class="command"><code>hyperspace circle replace-recovery-key {created.name}</code></pre>
        <footer>
          <button class="primary">Done</button>
        </footer>
      </form>
    </Dialog>
  ) : (
    <Dialog title="Create a circle" onClose={props.onClose}>
      <Form action="Create" submit={() => peer.circle.create({ name: name.trim() })} onDone={circle => setCreated(circle as Circle)} onCancel={props.onClose}>
        <Field label="Name" hint="Lowercase letters, digits and hyphens. Only members see the name. If this is your first circle, your agents’ new runs and lessons are shared with its members.">
          {id => <input id={id} required autofocus autocomplete="off" value={name} onInput={e => setName(e.currentTarget.value)} />}
        </Field>
      </Form>
    </Dialog>
  )
}
