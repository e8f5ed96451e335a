using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>The signed records of a run, before they are published.</summary>
/// <param name="Sharing">The recipients.</param>
/// <param name="Copy">The run for a circle or the public, or null for a private run. Its hash is the run's ID on every peer.</param>
/// <param name="Outline">The outline for the public, or null.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
internal sealed record SignedRun(RunSharing Sharing, SignedEnvelope? Copy, SignedEnvelope? Outline, string? Redacted);

/// <summary>Signs, corrects and retracts the copies of this peer's runs. No other type signs a run. This type is thread-safe.</summary>
internal sealed class RunPublisher(IRunStore store, RunCopies copies, TrajectoryServices services)
{
    private RecordExchange Records => services.Records;

    /// <summary>Returns the data that recording a run would share, or the reason that the run is invalid.</summary>
    public Reply<TrajectoryPreview> Preview(TrajectoryCommands.Record command)
    {
        var sharing = services.Access.GetSharing(command);
        var redactor = new Redactor(sharing.Audience);
        var whole = TrajectoryMapper.FromRecord(command, redactor, services.Time.GetUtcNow(), sharing.Withheld);
        if (whole.IsRefused)
        {
            return whole.Refusal;
        }

        var run = Fit(whole.Value, sharing);
        var outline = RunOutline.Create(run, sharing, services.Access.Tools);
        var view = TrajectoryMapper.ToView("", services.Self, sharing.Audience, run) with { Exclusion = PreviewExclusion(command, run) };
        return new TrajectoryPreview(view, redactor.Replacements, run.CalculateSize())
        {
            Outline = outline is null ? null : TrajectoryMapper.ToView("", services.Self, Audience.Public, outline),
        };
    }

    /// <summary>Redacts a run for its audience, and signs it. The records expire with the run.</summary>
    /// <param name="command">The run as it was reported.</param>
    /// <param name="stored">The run as it is stored, with its time and its attempts.</param>
    /// <exception cref="ArgumentException">The run is a conversation.</exception>
    public Reply<SignedRun> Sign(TrajectoryCommands.Record command, Trajectory stored)
    {
        if (command.Adapter is not null)
        {
            throw new ArgumentException("An end user's conversation must not leave this peer.", nameof(command));
        }

        var sharing = services.Access.GetSharing(command);
        var redactor = new Redactor(sharing.Audience);
        var whole = TrajectoryMapper.FromRecord(command, redactor, DateTimeOffset.FromUnixTimeMilliseconds((long)stored.RecordedMs), sharing.Withheld);
        if (whole.IsRefused)
        {
            return whole.Refusal;
        }

        var run = new Trajectory(Fit(whole.Value, sharing)) { Tries = stored.Tries, Successes = stored.Successes };
        var copy = sharing.Audience.IsPrivate ? null : Seal(run, sharing.Audience);
        var outline = RunOutline.Create(run, sharing, services.Access.Tools) is { } created ? Seal(created, Audience.Public) : null;
        return TrajectoryRules.ValidateSize(copy?.Bytes.Length ?? 0) is { } tooLarge ? tooLarge : new SignedRun(sharing, copy, outline, redactor.Report);
    }

    /// <summary>Sends a stored run's records to their audiences.</summary>
    public async Task<Reply<Publication>> PublishAsync(SignedRun run)
    {
        var published = await Records.PublishAsync([.. new[] { run.Copy, run.Outline }.OfType<SignedEnvelope>()]).ConfigureAwait(false);
        await copies.WaitAsync().ConfigureAwait(false);
        return published;
    }

    /// <summary>Sends a run's verdict to the audience of its copy, unless the audience already has that verdict. Returns a refusal or null.</summary>
    public async Task<Refusal?> PublishVerdictAsync(LoggedRun run, string id)
    {
        if (!store.HasCopy(run.Number) || Records.Find(id) is not { Audience.IsPrivate: false } copy || !Records.CanWrite(copy.Audience))
        {
            return null;
        }

        var signed = copy.TryParse(Trajectory.Parser)!;
        var known = SignedVerdict.FindOwn(Records, copy)?.Content ?? new() { Reward = signed.Reward, IsReviewed = signed.IsReviewed };
        var verdict = new RunVerdict
        {
            TaskType = signed.TaskType,
            Run = ByteString.CopyFrom(Convert.FromHexString(id)),
            Reward = run.Reward ?? Verdict.NeutralReward,
            IsReviewed = run.IsReviewed,
            IsDisputed = run.IsDisputed && !copy.Audience.IsPublic,
            RatedMs = run
                .AllFeedback.Where(feedback => feedback.IsReviewer == run.IsReviewed || feedback.IsWithdrawn)
                .Select(feedback => feedback.TimeMs)
                .DefaultIfEmpty()
                .Max(),
        };

        // A member shows its own reviewer's reward until the author answers, so each review needs an answer.
        var isNewReview = run.IsReviewed && !copy.Audience.IsPublic && (known.RatedMs != verdict.RatedMs || known.Reward != verdict.Reward);
        if (!isNewReview && Verdict.Accepts(known.Reward) == run.Verdict?.IsAccepted && known.IsReviewed == run.IsReviewed)
        {
            return null;
        }

        var record = Records.Sign(EnvelopeTypes.RunVerdict, verdict.ToByteArray(), copy.Audience, SignedVerdict.GetSlot(id), RunLogLimits.RunLifetime);
        var published = await Records.PublishAsync(record).ConfigureAwait(false);
        await copies.WaitAsync().ConfigureAwait(false);
        return published.Refusal;
    }

    /// <summary>Retracts some of the copies that the store lists as deleted. Returns the first refusal, or null. A refused copy stays listed.</summary>
    public async Task<Refusal?> RetractAsync(Func<string, bool> isSelected)
    {
        Refusal? first = null;
        List<string> retracted = [];
        var nowMs = (ulong)services.Time.GetUtcNow().ToUnixTimeMilliseconds();
        foreach (var id in store.ListRetractions().Where(isSelected))
        {
            var copy = Records.Find(id);
            var isLive = copy is not null && (copy.ExpiresMs == 0 || copy.ExpiresMs > nowMs);
            if (isLive)
            {
                var published = await Records.PublishAsync(SignRetraction(copy!)).ConfigureAwait(false);
                if (published.IsRefused)
                {
                    first ??= published.Refusal;
                    continue;
                }
            }

            retracted.Add(id);
        }

        if (retracted.Count > 0)
        {
            services.SharedList?.EraseRecords(retracted);

            // Until the index has dropped a copy, it could restore the run from it.
            await copies.WaitAsync().ConfigureAwait(false);
            await store.MarkRetractedAsync(retracted).ConfigureAwait(false);
        }

        return first;
    }

    private string? PreviewExclusion(TrajectoryCommands.Record command, Trajectory copy) =>
        Verdict.Accepts(copy.Reward) is true
        && TrajectoryMapper.FromRecord(command, new Redactor(Audience.Private), services.Time.GetUtcNow()).Value is { } stored
            ? ExampleRules.Explain(ExampleRules.FindExclusion(stored), ExampleRules.FindExclusion(copy))
            : null;

    // Only gossip needs small records.
    private static Trajectory Fit(Trajectory run, RunSharing sharing) => sharing.Audience.IsPublic ? RunCompaction.Compact(run) : run;

    private SignedEnvelope Seal(Trajectory run, Audience audience) =>
        Records.Sign(EnvelopeTypes.Trajectory, run.ToByteArray(), audience, lifetime: RunLogLimits.RunLifetime);

    // The public index needs the task type to find the run.
    private SignedEnvelope SignRetraction(SignedEnvelope copy)
    {
        var retraction = new Trajectory
        {
            TaskType = copy.TryParse(Trajectory.Parser)!.TaskType,
            Retracts = ByteString.CopyFrom(Convert.FromHexString(copy.Id)),
        };
        return copy.Audience.IsPublic ? Records.Sign(copy.Type, retraction.ToByteArray(), copy.Audience, copy.Id) : Records.SignDeletion(copy);
    }
}
