using Hyperspace.Actors.Learning.Runs;

namespace Hyperspace.Tests.Learning.Trajectories;

public class ExperienceLoadTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Runs_loaded_after_a_restart_match_the_previous_working_set(int seed)
    {
        var limits = new TrajectoryLimits(MaxRuns: 6, MaxFailures: 3, MaxLargeRuns: 2, MaxLargeFailures: 1, MaxSmallEnvelopeBytes: 400)
        {
            MaxPerGoal = 2,
            MaxRepairs = 3,
            MaxLargeRepairs = 1,
        };
        using var files = new RunFiles();
        files.Trust(2);
        var self = RunFiles.Self;
        var random = new Random(seed);
        var kept = TrajectoryState.Empty(self, limits, IsProven);
        var store = files.Open();
        for (var i = 0; i < 120; i++)
        {
            var input = $"goal {random.Next(4)}" + (random.Next(6) == 0 ? new string('x', 300) : "");
            var run =
                random.Next(5) == 0
                    ? Runs.SealedRepair(random.Next(4), random.Next(11) / 10.0, input, Runs.Stored(1, 0))
                    : Runs.Sealed(random.Next(5), random.Next(11) / 10.0, input, i, Runs.TaskType, Runs.Call("t", $"{random.Next(3)}"));
            await store.KeepAsync(run);
            kept = kept.Add(Runs.Stored(run));
        }

        var again = files.Open();
        var read = (await again.LoadAsync(Runs.TaskType, limits)).Aggregate(TrajectoryState.Empty(self, limits, IsProven), (state, envelope) =>
            state.Add(StoredTrajectory.Read(envelope, Runs.TaskType, out _)!)
        );
        Assert.Equal(kept.BestFirst.Select(run => run.Id), read.BestFirst.Select(run => run.Id));

        static bool IsProven(string author) => author == Runs.Author(2).PeerId.ToString();
    }
}
