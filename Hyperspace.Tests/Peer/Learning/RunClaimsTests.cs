using Akka.Actor;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests that authors are rated by comparing the outcomes their runs claim with this peer's own outcomes.</summary>
public class RunClaimsTests
{
    private const int Goals = 24;
    private const int Honest = 2;
    private const int Liar = 3;
    private const int Copycat = 4;
    private const string Tool = "12D3KooWProvider/docs-search";

    [ThoroughFact]
    public async Task Author_gains_weight_when_claims_match_local_outcomes_and_loses_it_otherwise()
    {
        await using var peer = await LearningPeer.StartAsync(1, withReputation: true);
        foreach (var author in new[] { Honest, Liar, Copycat })
        {
            peer.Directory.Set(Runs.Author(author).PeerId.ToString(), PeerRelation.Stranger);
        }

        await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(Runs.TaskType));
        await peer.Sent<GossipCommands.Subscribe>();
        var strangers = (await GetReputationAsync(peer, Honest)).Weight;
        for (var i = 0; i < Goals; i++)
        {
            Claim(peer, i, Honest);
            Claim(peer, i, Liar);
        }

        await Eventually.PollAsync(
            () => peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, "", 100)),
            matches => matches.Trajectories.Count == 2 * Goals
        );
        for (var i = 0; i < Goals; i++)
        {
            await AttemptGoalAsync(peer, i);
        }

        await Eventually.TrueAsync(async () =>
            (await GetReputationAsync(peer, Honest)).Weight > strangers && (await GetReputationAsync(peer, Liar)).Weight < strangers
        );
        await Eventually.TrueAsync(async () =>
            GetReplayTally(await GetReputationAsync(peer, Honest)) == (Goals, 0) && GetReplayTally(await GetReputationAsync(peer, Liar)) == (0, Goals)
        );

        var liar = await GetReputationAsync(peer, Liar);
        Assert.Contains(liar.Reasons, reason => reason.Kind == "caught");

        // A claim that arrives after this peer's own run does not count as a prediction.
        for (var i = 0; i < Goals; i++)
        {
            Claim(peer, i, Copycat, Outcome(i));
        }

        await Eventually.PollAsync(
            () => peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, "", 100)),
            matches => matches.Trajectories.Count(t => t.PeerId == Runs.Author(Copycat).PeerId.ToString()) > 0
        );
        await Eventually.PollAsync(() => GetReputationAsync(peer, Copycat), view => view.Weight == 0.5);
        Assert.Equal((0, 0), GetReplayTally(await GetReputationAsync(peer, Copycat)));

        // A restart replays all runs, but only the claim for a goal that this peer had not attempted before adds to the tally.
        Claim(peer, Goals, Honest);
        await Eventually.TrueAsync(async () =>
            (await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, Goal(Goals), 100))).Trajectories.Any(t => t.Input == Goal(Goals))
        );
        await peer.Engine.RestartAsync();
        await AttemptGoalAsync(peer, Goals);
        await Eventually.TrueAsync(async () => GetReplayTally(await GetReputationAsync(peer, Honest)) == (Goals + 1, 0));
        Assert.Equivalent(liar, await GetReputationAsync(peer, Liar));
    }

    private static Task AttemptGoalAsync(LearningPeer peer, int i) =>
        peer.Ask<TrajectoryRecorded>(
            new TrajectoryCommands.Record(
                Runs.TaskType,
                Goal(i),
                [new TrajectoryStepView("tool", Tool, null, Input(i), "…", Amount.MicroUsdc(1), TimeSpan.Zero, true, null)],
                "done",
                Outcome(i),
                null
            )
        );

    /// <summary>Delivers another author's run for a goal. By default, the honest author claims the true outcome and the liar claims the opposite.</summary>
    private static void Claim(LearningPeer peer, int i, int author, double? outcome = null) =>
        peer.Deliver(
            Topics.Trajectories(Runs.TaskType),
            Runs.Sealed(author, outcome ?? (author == Honest ? Outcome(i) : 1 - Outcome(i)), Goal(i), i, Runs.TaskType, Runs.Call(Tool, Input(i))).Bytes
        );

    [Fact]
    public void Only_runs_with_the_same_goal_and_steps_are_compared_and_repairs_are_ignored()
    {
        var self = Runs.Author(1).PeerId.ToString();
        StoredTrajectory Kept(int author, double reward, string goal, string input, int serial = 0) =>
            Runs.Stored(author, reward, goal, serial, Runs.Call("peer/tool", input));
        var own = Kept(1, 0.0, "yamux", "a");
        var claims = RunClaims.FromRuns(
            self,
            [
                own,
                Kept(1, 0.5, "noise", "a"),
                Kept(2, 1.0, "yamux", "a"),
                Kept(2, 1.0, "yamux", "b"),
                Kept(2, 1.0, "dht", "a"),
                Kept(2, 0.5, "yamux", "c"),
                Runs.Repair(2, 1.0, "yamux", own),
            ]
        );
        Assert.Equal([new Replay(Runs.Author(2).PeerId.ToString(), 0, 1)], Hyperspace.Actors.Network.Reputation.AuthorAgreement.Compute(self, claims));
    }

    [Fact]
    public void Truncated_run_makes_no_claim_and_has_a_distinct_shape()
    {
        var self = Runs.Author(1).PeerId.ToString();
        StoredTrajectory Shortened(int author, double reward, string end)
        {
            var whole = new Contracts.Wire.Trajectory
            {
                TaskType = Runs.TaskType,
                Input = "yamux",
                Reward = reward,
            };
            whole.Steps.Add(Runs.Call("peer/tool", new string('x', RunCompaction.MaxBytes) + end));
            return Runs.Stored(Runs.Seal(author, EnvelopeTypes.Trajectory, RunCompaction.Compact(whole).Record));
        }

        var (own, other) = (Shortened(1, 0.0, "a"), Shortened(2, 1.0, "b"));
        Assert.Equal(own.Parse().Steps, other.Parse().Steps);
        Assert.NotEqual(own.Shape, other.Shape);
        Assert.Empty(RunClaims.FromRuns(self, [own, other]));
    }

    private static string Goal(int i) => $"goal number {i}";

    private static string Input(int i) => $$"""{"page":{{i}}}""";

    private static double Outcome(int i) => i % 2;

    private static (double, double) GetReplayTally(ReputationView view) =>
        view.Reasons.Where(reason => reason.Kind == "replay").Select(reason => (reason.For, reason.Against)).FirstOrDefault();

    private static Task<ReputationView> GetReputationAsync(LearningPeer peer, int author) =>
        peer.Engine.Get<ActorKeys.Reputation>().Ask<ReputationView>(new ReputationCommands.Get(Runs.Author(author).PeerId.ToString()), EngineFixture.Timeout);
}
