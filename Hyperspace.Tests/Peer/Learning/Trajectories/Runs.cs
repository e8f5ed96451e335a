using Google.Protobuf;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Learning.Trajectories;

/// <summary>Creates signed runs, lessons and votes for tests. The same arguments always produce the same envelope.</summary>
internal static class Runs
{
    public const string TaskType = "docs-lookup";

    private static readonly KeyPair[] Authors = [.. Enumerable.Range(1, 8).Select(i => KeyPair.FromSeed(Enumerable.Repeat((byte)i, 32).ToArray()))];

    public static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);

    public static KeyPair Author(int index) => Authors[index % Authors.Length];

    public static TrajectoryStep Call(string name, string input, bool ok = true, string error = "") =>
        new()
        {
            Kind = "tool",
            Name = name,
            Input = input,
            Ok = ok,
            Error = error,
            Output = ok ? "found" : "",
        };

    public static SignedEnvelope Sealed(int author, double reward, string input = "", int serial = 0, string taskType = TaskType, params TrajectoryStep[] steps)
    {
        var run = new Trajectory
        {
            TaskType = taskType,
            Input = input,
            Reward = reward,
            RecordedMs = (ulong)Now.ToUnixTimeMilliseconds(),
        };
        run.Steps.AddRange(steps);
        return Seal(author, EnvelopeTypes.Trajectory, run, serial);
    }

    /// <summary>Creates a run signed by an arbitrary key instead of a predefined <see cref="Author"/>.</summary>
    public static SignedEnvelope SealedBy(KeyPair author, double reward, string input, string output = "") =>
        SignedEnvelope.Seal(
            author,
            EnvelopeTypes.Trajectory,
            new Trajectory
            {
                TaskType = TaskType,
                Input = input,
                Output = output,
                Reward = reward,
                RecordedMs = (ulong)Now.ToUnixTimeMilliseconds(),
            }.ToByteArray(),
            new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 0)
        );

    public static SignedEnvelope Seal(int author, string type, IMessage payload, int serial = 0, DateTimeOffset? at = null, TimeSpan? lifetime = null) =>
        SignedEnvelope.Seal(
            Author(author),
            type,
            payload.ToByteArray(),
            new HybridTime((ulong)(at ?? Now).ToUnixTimeMilliseconds() - 1_000, (uint)serial),
            lifetime
        );

    public static SignedEnvelope Lesson(int author, string text, int serial = 0, string taskType = TaskType) =>
        Lesson(
            author,
            new LessonRecord
            {
                TaskType = taskType,
                Section = PlaybookSections.Insights,
                Text = text,
            },
            serial
        );

    public static SignedEnvelope Lesson(int author, LessonRecord lesson, int serial = 0) =>
        SignedEnvelope.Seal(
            Author(author),
            EnvelopeTypes.Lesson,
            lesson.ToByteArray(),
            new((ulong)Now.ToUnixTimeMilliseconds() - 1_000, (uint)serial),
            slot: PlaybookRules.GetBulletId(lesson)
        );

    public static SignedEnvelope Vote(int author, string text, LessonVerdict verdict)
    {
        var lesson = Lesson(author, text);
        var vote = new LessonVote
        {
            LessonId = lesson.Slot,
            TaskType = TaskType,
            Verdict = verdict,
        };
        return SignedEnvelope.Seal(Author(author), EnvelopeTypes.LessonVote, vote.ToByteArray(), lesson.Time, slot: SignedLesson.GetVoteSlot(lesson.Slot));
    }

    public static StoredTrajectory Stored(int author, double reward, string input = "", int serial = 0, params TrajectoryStep[] steps) =>
        Stored(Sealed(author, reward, input, serial, TaskType, steps));

    public static StoredTrajectory Repair(int author, double reward, string input, StoredTrajectory repairs) =>
        Stored(SealedRepair(author, reward, input, repairs));

    public static SignedEnvelope SealedRepair(int author, double reward, string input, StoredTrajectory repairs) =>
        Seal(
            author,
            EnvelopeTypes.Trajectory,
            new Trajectory
            {
                TaskType = TaskType,
                Input = input,
                Reward = reward,
                RecordedMs = (ulong)Now.ToUnixTimeMilliseconds(),
                Repairs = ByteString.CopyFrom(Convert.FromHexString(repairs.Id)),
            }
        );

    public static StoredTrajectory Stored(SignedEnvelope envelope, string taskType = TaskType) => StoredTrajectory.Read(envelope, taskType, out _)!;

    public static Task KeepAsync(this RunCopies store, SignedEnvelope envelope) => store.CacheAsync([envelope]);
}
