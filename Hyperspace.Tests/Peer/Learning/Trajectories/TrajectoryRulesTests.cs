using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public class TrajectoryRulesTests
{
    [Theory]
    [InlineData("docs-lookup", true)]
    [InlineData("a", true)]
    [InlineData("0.a_b-c", true)]
    [InlineData("", false)]
    [InlineData(null, false)]
    [InlineData("a/b", false)]
    [InlineData("a..b", false)]
    [InlineData("../a", false)]
    [InlineData(".a", false)]
    [InlineData("-a", false)]
    [InlineData("Docs", false)]
    [InlineData("a b", false)]
    [InlineData("ä", false)]
    [InlineData("a\n", false)]
    public void Task_type_must_be_usable_as_a_topic_and_entity_name(string? taskType, bool valid) => Assert.Equal(valid, TrajectoryRules.IsTaskType(taskType));

    [Theory]
    [InlineData("a_b.c--d-", "a_b.c--d-")]
    [InlineData("CI Fix", "ci-fix")]
    [InlineData(" web / research ", "web-research")]
    [InlineData("../api", "api")]
    [InlineData("a...b", "a-.b")]
    [InlineData("?!", "general")]
    [InlineData("", "general")]
    [InlineData(null, "general")]
    public void Tag_is_normalized_to_a_readable_task_type(string? tag, string expected) => Assert.Equal(expected, TaskTypes.Normalize(tag));

    [Fact]
    public void Non_Latin_and_long_tags_are_normalized_to_distinct_valid_task_types()
    {
        string[] tags =
        [
            "构建",
            "部署",
            "ci 构建",
            "ci 部署",
            "сборка",
            "größe",
            "𠮷",
            "é_.é",
            new('a', 65),
            new('a', 66),
            new string('a', 54) + " " + new string('b', 20),
        ];
        var names = tags.Select(TaskTypes.Normalize).ToList();
        Assert.All(names, name => Assert.True(TaskTypes.IsTaskType(name), name));
        Assert.Distinct(names);
        Assert.Equal(TaskTypes.Normalize("сборка"), TaskTypes.Normalize("Сборка "));
    }

    [Fact]
    public void Task_type_has_at_most_64_characters()
    {
        Assert.True(TrajectoryRules.IsTaskType(new string('a', 64)));
        Assert.False(TrajectoryRules.IsTaskType(new string('a', 65)));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, true)]
    [InlineData(-0.001, false)]
    [InlineData(1.001, false)]
    [InlineData(double.NaN, false)]
    [InlineData(double.PositiveInfinity, false)]
    [InlineData(double.NegativeInfinity, false)]
    public void Reward_must_be_a_number_from_0_to_1(double reward, bool valid) =>
        Assert.Equal(valid, TrajectoryRules.Validate(Run(run => run.Reward = reward)) is null);

    [Theory]
    [InlineData(0, 0, 0, 0UL, true)]
    [InlineData(3, 2, 32, 9UL, true)]
    [InlineData(2, 3, 0, 0UL, false)]
    [InlineData(TrajectoryRules.MaxTries + 1, 0, 0, 0UL, false)]
    [InlineData(0, 0, 31, 9UL, false)]
    [InlineData(0, 0, 32, 0UL, false)]
    [InlineData(0, 0, 0, 9UL, false)]
    public void Attempt_counts_and_body_reference_must_be_consistent(int tries, int successes, int hashBytes, ulong bodyBytes, bool valid) =>
        Assert.Equal(
            valid,
            TrajectoryRules.Validate(
                Run(run =>
                {
                    (run.Tries, run.Successes) = ((uint)tries, (uint)successes);
                    (run.BodyHash, run.BodyBytes) = (Google.Protobuf.ByteString.CopyFrom(new byte[hashBytes]), bodyBytes);
                })
            )
                is null
        );

    [Theory]
    [InlineData("steps", ErrorCodes.TooLarge)]
    [InlineData("input", ErrorCodes.TooLarge)]
    [InlineData("output", ErrorCodes.TooLarge)]
    [InlineData("step output", ErrorCodes.TooLarge)]
    [InlineData("step name", ErrorCodes.TooLarge)]
    [InlineData("no kind", ErrorCodes.InvalidParams)]
    [InlineData("cost", ErrorCodes.InvalidAmount)]
    [InlineData("currency", ErrorCodes.InvalidAmount)]
    [InlineData("duration", ErrorCodes.InvalidParams)]
    [InlineData("time", ErrorCodes.InvalidParams)]
    public void Run_that_violates_a_limit_is_rejected_with_the_matching_code(string what, string code)
    {
        var text = new string('é', (TrajectoryRules.MaxTextBytes / 2) + 1);
        var step = new TrajectoryStep { Kind = "tool", Name = "docs-search" };
        var refusal = TrajectoryRules.Validate(
            Run(run =>
            {
                run.Steps.Add(step);
                _ = what switch
                {
                    "steps" => Do(() => run.Steps.AddRange(Enumerable.Repeat(step, TrajectoryRules.MaxSteps))),
                    "input" => Do(() => run.Input = text),
                    "output" => Do(() => run.Output = text),
                    "step output" => Do(() => step.Output = text),
                    "step name" => Do(() => step.Name = new string('a', 257)),
                    "no kind" => Do(() => step.Kind = ""),
                    "cost" => Do(() => step.CostMicro = Amount.MaxMicroUnits + 1),
                    "currency" => Do(() => step.Currency = "usd!"),
                    "duration" => Do(() => step.DurationUs = ulong.MaxValue),
                    _ => Do(() => run.RecordedMs = ulong.MaxValue),
                };
            })
        );
        Assert.Equal(code, refusal?.Code);
    }

    [Fact]
    public void Valid_run_round_trips_through_the_wire_format()
    {
        var record = new TrajectoryCommands.Record(
            Runs.TaskType,
            "what is yamux",
            [new("tool", "12D3/docs-search", "think", """{"query":"yamux"}""", "a muxer", Amount.MicroUsdc(3_000), TimeSpan.FromMilliseconds(12), true, null)],
            "a muxer",
            0.9,
            "s1"
        );
        var wire = TrajectoryMapper.FromRecord(record, new Redactor(Audience.Public), Runs.Now).Value;
        Assert.NotNull(wire);
        var envelope = Runs.Seal(1, EnvelopeTypes.Trajectory, wire);
        var view = TrajectoryMapper.ToView(StoredTrajectory.Read(envelope, Runs.TaskType, out _)!);

        Assert.Equal(record.Steps, view.Steps);
        Assert.Equal((record.Input, record.Output, record.Reward, Runs.Now), (view.Input, view.Output, view.Reward, view.RecordedAt));
        Assert.Equal((envelope.Id, Runs.Author(1).PeerId.ToString()), (view.TrajectoryId, view.PeerId));
    }

    [Fact]
    public void Step_with_a_negative_duration_or_no_name_is_rejected()
    {
        Assert.Equal(ErrorCodes.InvalidParams, GetRefusalCode(new("tool", "t", null, null, null, default, TimeSpan.FromTicks(-1), true, null)));
        Assert.Equal(ErrorCodes.InvalidParams, GetRefusalCode(new("tool", null!, null, null, null, default, TimeSpan.Zero, true, null)));
    }

    private static string? GetRefusalCode(TrajectoryStepView step)
    {
        var record = new TrajectoryCommands.Record(Runs.TaskType, null, [step], null, 1, null);
        return TrajectoryMapper.FromRecord(record, new Redactor(Audience.Public), Runs.Now).Refusal?.Code;
    }

    private static Trajectory Run(Action<Trajectory> change)
    {
        var run = new Trajectory { TaskType = Runs.TaskType, Reward = 0.5 };
        change(run);
        return run;
    }

    private static bool Do(Action action)
    {
        action();
        return true;
    }
}
