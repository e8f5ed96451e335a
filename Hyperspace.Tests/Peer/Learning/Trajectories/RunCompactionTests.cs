using System.Security.Cryptography;
using System.Text;
using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public class RunCompactionTests
{
    [Property(MaxTest = 60)]
    public void Compact_record_of_any_run_fits_the_limit_is_valid_and_references_its_body(int seed)
    {
        var run = Random(new Random(seed));
        var before = run.Clone();
        var record = RunCompaction.Compact(run);
        Assert.Equal(before, run);
        Assert.InRange(record.CalculateSize(), 1, RunCompaction.MaxBytes);
        Assert.Null(TrajectoryRules.Validate(record));
        (record.Tries, record.Successes) = (TrajectoryRules.MaxTries, TrajectoryRules.MaxTries);
        Assert.InRange(Runs.Seal(1, EnvelopeTypes.Trajectory, record).Bytes.Length, 1, 16 * 1024);
        Assert.Same(record, RunCompaction.Compact(record));
        if (record.BodyHash.IsEmpty)
        {
            Assert.Same(run, record);
            return;
        }

        Assert.Equal(SHA256.HashData(Google.Protobuf.MessageExtensions.ToByteArray(before)), record.BodyHash.ToByteArray());
        Assert.Equal((ulong)before.CalculateSize(), record.BodyBytes);
    }

    [Fact]
    public void Run_at_the_size_limit_is_unchanged_and_a_larger_run_is_truncated()
    {
        var run = new Trajectory
        {
            TaskType = Runs.TaskType,
            Input = new string('i', 100),
            Steps = { Runs.Call("t", new string('x', 14_000)) },
        };
        run.Output = new string('o', RunCompaction.MaxBytes - run.CalculateSize() - 3);
        Assert.Equal(RunCompaction.MaxBytes, run.CalculateSize());
        Assert.Same(run, RunCompaction.Compact(run));
        run.Output += "o";
        var record = RunCompaction.Compact(run);
        Assert.NotEmpty(record.BodyHash);
        Assert.Equal((run.Input, RunCompaction.MaxFieldBytes), (record.Input, record.Steps[0].Input.Length + 2));
    }

    [Theory]
    [InlineData("short", 5, "short")]
    [InlineData("longer", 5, "lo…")]
    [InlineData("éééé", 6, "é…")]
    [InlineData("😀😀", 7, "😀…")]
    [InlineData("😀😀", 6, "…")]
    [InlineData("abc", 2, "")]
    [InlineData("", 0, "")]
    public void Truncation_does_not_split_characters(string text, int max, string head) => Assert.Equal(head, RunCompaction.Truncate(text, max));

    private static Trajectory Random(Random random)
    {
        string[] alphabet = ["a", "é", "語", "😀"];
        var maxLength = random.Next(3) switch
        {
            0 => 50,
            1 => 800,
            _ => 16_000,
        };
        var steps = random.Next(4) == 0 ? TrajectoryRules.MaxSteps : random.Next(1, 12);
        string Text(int max)
        {
            var letter = alphabet[random.Next(alphabet.Length)];
            return new StringBuilder().Insert(0, letter, random.Next(0, max) / Encoding.UTF8.GetByteCount(letter)).ToString();
        }

        var run = new Trajectory
        {
            TaskType = Runs.TaskType,
            Reward = random.NextDouble(),
            RecordedMs = 1,
            Input = Text(maxLength),
            Output = Text(maxLength),
            SessionId = Text(256),
        };
        for (var i = 0; i < steps; i++)
        {
            run.Steps.Add(
                new TrajectoryStep
                {
                    Kind = "tool",
                    Name = "n" + Text(255),
                    Thought = Text(maxLength),
                    Input = Text(maxLength),
                    Output = Text(maxLength),
                    Error = Text(maxLength),
                    CostMicro = 3_000,
                    Currency = "USDC",
                    DurationUs = 1_000_000,
                }
            );
            if (run.CalculateSize() > TrajectoryRules.MaxEnvelopeBytes)
            {
                run.Steps.RemoveAt(i);
                break;
            }
        }

        return run;
    }
}
