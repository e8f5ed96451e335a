using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Learning.Trajectories;

/// <summary>Creates signed runs and deltas for tests. The same arguments always produce the same envelope.</summary>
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

    public static SignedEnvelope Delta(int author, string text, ulong helpful, ulong harmful, int serial = 0, string taskType = TaskType)
    {
        var delta = new PlaybookDelta { TaskType = taskType };
        delta.Bullets.Add(
            new BulletCount
            {
                Section = "insights",
                Text = text,
                Helpful = helpful,
                Harmful = harmful,
            }
        );
        return Seal(author, EnvelopeTypes.PlaybookDelta, delta, serial);
    }

    /// <summary>Creates a tombstone for an insight. The tombstone covers the given helpful and harmful counts of the author <paramref name="of"/>.</summary>
    public static SignedEnvelope Tombstone(int author, string text, int of, ulong helpful, ulong harmful, int serial = 0)
    {
        var tombstone = new BulletTombstone { BulletId = Hyperspace.Actors.Learning.Playbooks.PlaybookRules.ComputeBulletId(TaskType, "insights", text) };
        tombstone.Seen.Add(
            new EvidenceSeen
            {
                Author = Author(of).PeerId.ToString(),
                Helpful = helpful,
                Harmful = harmful,
            }
        );
        return Seal(author, EnvelopeTypes.PlaybookDelta, new PlaybookDelta { TaskType = TaskType, Tombstones = { tombstone } }, serial);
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

    public static Task KeepAsync(this TrajectoryStore store, SignedEnvelope envelope) => store.CacheAsync([envelope]);
}
