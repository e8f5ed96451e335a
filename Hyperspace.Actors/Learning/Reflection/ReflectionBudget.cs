using System.Globalization;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Counts reflection's tokens per UTC day, in a private record, so that a restart renews nothing. This type is thread-safe.</summary>
internal sealed class ReflectionBudget(RecordExchange records, long maxTokens)
{
    private Lock Gate { get; init; } = new();

    private string Slot { get; init; } = "reflection-usage";

    /// <summary>The announcement for the peer's first reflection, or null after it.</summary>
    public string? FirstNotice =>
        Load() is null
            ? $"Your model now draws lessons from failed tool calls and from feedback in the background, for at most {Limit} tokens a day. "
                + "To turn this off, run 'hyperspace config set reflection-tokens 0'."
            : null;

    /// <summary>The explanation for a reflection that does not fit into the day's tokens.</summary>
    private string SpentNotice =>
        $"Reflection pauses until midnight UTC, because it would exceed {Limit} tokens. The setting 'reflection-tokens' changes this.";

    private string Limit => maxTokens.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>Returns a remote tenant's budget, or this one for null. A tenant reports its tokens itself, so it must not share them.</summary>
    public ReflectionBudget For(string? tenant) =>
        tenant is null ? this : new(records, maxTokens) { Gate = Gate, Slot = $"{Slot}/{RunKeys.HashToNumber(tenant):x}" };

    /// <summary>Returns the count of the jobs' tokens. A job has a budget of its own, so the day's limit does not bind it.</summary>
    public ReflectionBudget ForJobs() => new(records, int.MaxValue) { Gate = Gate, Slot = $"{Slot}/jobs" };

    /// <summary>Returns the tokens of a day that are left, apart from a share of the limit.</summary>
    public long GetRemaining(double remainingShare, DateTimeOffset at) => maxTokens - GetUsage(at).Tokens - (long)(maxTokens * remainingShare);

    /// <summary>Adds tokens to a day if a share of the limit remains afterwards. Otherwise the refusal has the code <c>RATE_LIMITED</c>.</summary>
    public Task<Refusal?> ReserveAsync(long tokens, double remainingShare, DateTimeOffset at)
    {
        lock (Gate)
        {
            if (tokens > GetRemaining(remainingShare, at))
            {
                return Task.FromResult<Refusal?>(new(ErrorCodes.RateLimited, SpentNotice));
            }

            return AddAsync(tokens, at);
        }
    }

    /// <summary>Adds tokens to a day. A negative number returns a reservation, unless its day is over.</summary>
    public async Task<Refusal?> AddAsync(long tokens, DateTimeOffset at)
    {
        Task<Reply<Publication>> saving;
        lock (Gate)
        {
            var usage = GetUsage(at);
            var isDayOver = usage.Day > GetDay(at);
            usage.Tokens += isDayOver ? Math.Max(0, tokens) : tokens;
            saving = records.PublishAsync(records.Sign(EnvelopeTypes.ReflectionUsage, usage.ToByteArray(), Audience.Private, Slot));
        }

        return (await saving.ConfigureAwait(false)).Refusal;
    }

    private static int GetDay(DateTimeOffset at) => DateOnly.FromDateTime(at.UtcDateTime).DayNumber;

    private ReflectionUsage GetUsage(DateTimeOffset at)
    {
        var day = GetDay(at);
        var stored = Load();

        // A reflection that began before midnight can end after the next day's count has started.
        if (stored is not null && (stored.Day == day || stored.Day == day + 1))
        {
            return stored;
        }

        return new ReflectionUsage { Day = day };
    }

    private ReflectionUsage? Load() => records.FindBySlot(Slot).FirstOrDefault(record => record.Audience.IsPrivate)?.TryParse(ReflectionUsage.Parser);
}
