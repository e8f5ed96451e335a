using System.Collections.Immutable;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Tests.Recursive;

/// <summary>
/// Tests that the subtasks of a task tree never spend or reserve more than the root budget, regardless of how they are interleaved, retried after crashes and
/// settled.
/// </summary>
public class TaskBudgetTests
{
    private const int MaxTasks = 12;
    private static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch;
    private static readonly GuardPolicy Policy = new();

    [Fact]
    public void Task_tree_never_exceeds_its_root_budget()
    {
        for (var seed = 0; seed < Thorough.Of(10_000, 500); seed++)
        {
            new Tree(seed).Grow();
        }
    }

    private static TraceStep Step(Amount cost) => new(0, "tool", "t", Start, TimeSpan.Zero, cost, true, null, null, null);

    /// <summary>The state of one task in the simulated tree.</summary>
    private sealed class Node(TaskEvents.Begun begun)
    {
        public TaskEvents.Begun Begun { get; } = begun;

        public SessionId Session { get; } = TaskServices.GetSessionId(begun.Id);

        public bool IsOpen { get; set; }

        public bool IsSettled { get; set; }

        public SessionFunding Funding { get; set; } = SessionFunding.Initial;
    }

    private sealed class Tree(int seed)
    {
        private readonly Random _random = new(seed);
        private readonly List<Node> _tasks = [];
        private readonly List<(SessionId Session, string Id, Amount Amount)> _calls = [];
        private readonly List<SessionCommands.Draw> _delayed = [];
        private readonly Amount _max = Amount.MicroUsdc((ulong)new Random(seed).Next(0, 1000));
        private ImmutableDictionary<SessionId, SessionState> _sessions = ImmutableDictionary<SessionId, SessionState>.Empty;
        private Amount _paid = Amount.MicroUsdc(0);

        public void Grow()
        {
            var root = new SessionId("root");
            Assert.True(Send(new SessionCommands.Begin(root, null, _max, null)));
            for (var i = 0; i < 120; i++)
            {
                Act(root, i);
                var held = _calls.Aggregate(Amount.MicroUsdc(0), (sum, call) => sum + call.Amount);
                Assert.True(_paid + held <= _max, $"seed {seed}, action {i}: {_paid} paid and {held} reserved exceed the budget of {_max}");
                Assert.All(_sessions.Values, s => Assert.True(s.Spent + s.Reserved <= s.Begun.Max, $"seed {seed}, action {i}"));
            }

            // After everything is settled, the root session has spent exactly the amount that was paid.
            while (_calls.Count > 0)
            {
                EndCall();
            }

            foreach (var task in Enumerable.Reverse(_tasks))
            {
                Settle(task);
            }

            Assert.Equal((_paid, Amount.MicroUsdc(0)), (_sessions[root].Spent, _sessions[root].Reserved));
        }

        private void Act(SessionId root, int i)
        {
            switch (_random.Next(8))
            {
                case 0 when _tasks.Count < MaxTasks:
                    var payer = _tasks.Where(t => t.IsOpen).Select(t => t.Session).Append(root).ElementAt(_random.Next(_tasks.Count(t => t.IsOpen) + 1));
                    var request = new TaskRequest("1", null, null, payer, null, TimeSpan.FromHours(1)) { DrawsOnSession = _random.Next(3) > 0 };
                    Fund(new Node(new TaskEvents.Begun(new TaskId($"task_{_tasks.Count}"), request, RandomAmount(payer), Start)));
                    break;
                case 1 or 2 when _tasks.Exists(t => t.IsOpen):
                    var worker = _tasks.Where(t => t.IsOpen).ElementAt(_random.Next(_tasks.Count(t => t.IsOpen)));
                    var call = (worker.Session, $"c{i}", RandomAmount(worker.Session));
                    if (Send(new SessionCommands.Reserve(call.Session, call.Item2, call.Item3, "tool", null)))
                    {
                        _calls.Add(call);
                    }

                    break;
                case 3 when _calls.Count > 0:
                    EndCall();
                    break;
                case 4 when _tasks.Count > 0:
                    Settle(_tasks[_random.Next(_tasks.Count)]);
                    break;
                case 5 when _tasks.Count > 0:
                    _tasks[_random.Next(_tasks.Count)].Funding = SessionFunding.Unknown;
                    break;
                case 6 when _tasks.Find(t => t.Funding.IsOutdated(_sessions[t.Session])) is { } outdated:
                    Draw(outdated, []);
                    break;
                case 7 when _delayed.Count > 0:
                    SendOnce(_delayed[_random.Next(_delayed.Count)]);
                    break;
            }
        }

        /// <summary>Returns a random amount, which sometimes exceeds the session's budget.</summary>
        private Amount RandomAmount(SessionId session) => Amount.MicroUsdc((ulong)_random.NextInt64((long)_sessions[session].Begun.Max.MicroUnits + 2));

        private void Fund(Node task)
        {
            if (Send(TaskBudget.CreateReserveCommand(task.Begun)!))
            {
                task.IsOpen = Send(TaskBudget.CreateBeginCommand(task.Begun, TaskLineage.None));
                _tasks.Add(task);
            }
        }

        private void EndCall()
        {
            var call = _calls[_random.Next(_calls.Count)];
            var cost = _random.Next(3) == 0 ? Amount.MicroUsdc(0) : call.Amount;
            Assert.True(Send(new SessionCommands.Commit(call.Session, call.Id, cost, Step(cost))));
            _calls.Remove(call);
            _paid += cost;
        }

        /// <summary>Ends the task's session and settles the task once the session has no open reservation, as the peer does.</summary>
        private void Settle(Node task)
        {
            Assert.True(Send(new SessionCommands.End(task.Session, null)));
            task.IsOpen = false;
            var session = _sessions[task.Session];
            if (session.Reserved.IsZero && !task.IsSettled)
            {
                task.IsSettled = Send(TaskBudget.CreateCommitCommand(task.Begun, session.Spent, Step(session.Spent))!);
                Assert.True(task.IsSettled);
            }
        }

        /// <summary>Sends a command, and sometimes sends it again to simulate a retry after a crash. The retry must change nothing.</summary>
        private bool Send(ISessionMessage command)
        {
            var isAccepted = SendOnce(command);
            if (isAccepted && _random.Next(4) == 0 && command is not SessionCommands.Reserve { ChannelKey: null })
            {
                var before = _sessions[command.SessionId];
                Assert.True(SendOnce(command));
                Assert.Equal((before.Spent, before.Reserved), (_sessions[command.SessionId].Spent, _sessions[command.SessionId].Reserved));
            }

            return isAccepted;
        }

        /// <summary>Draws on a task's parent. The request or its reply may be lost, and the request may arrive again at any later time.</summary>
        private void Draw(Node task, ISessionMessage[] commands)
        {
            (task.Funding, var draw) = task.Funding.Request(_sessions[task.Session], commands);
            _delayed.Add(draw);
            if (_random.Next(8) > 0 && SendOnce(draw) && _random.Next(8) > 0)
            {
                var held = _sessions[draw.SessionId].Open[draw.ReservationId];
                task.Funding = task.Funding.OnDrawn(new Drawn(held.Amount, held.Revision));
            }
        }

        private bool SendOnce(ISessionMessage command)
        {
            var state = _sessions.GetValueOrDefault(command.SessionId);
            var task = _tasks.Find(t => t.Session == command.SessionId);
            if (task?.Funding.Covers(state, command) == false)
            {
                Draw(task, [command]);
            }

            var decision = SessionState.Decide(task?.Funding.Limit(state, command) ?? state, command, Policy, Start);
            if (decision.Event is { } evt)
            {
                _sessions = _sessions.SetItem(command.SessionId, SessionState.Apply(state, evt));
            }

            return decision.Refusal is null;
        }
    }
}
