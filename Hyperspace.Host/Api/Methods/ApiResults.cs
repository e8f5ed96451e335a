using System.Text.Json;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Converts actor replies to API records.</summary>
internal static class ApiResults
{
    /// <summary>Returns a reply's value.</summary>
    /// <exception cref="JsonRpcException">The reply is a refusal.</exception>
    public static T Require<T>(Reply<T> reply)
        where T : class => reply.IsRefused ? throw JsonRpcException.FromRefusal(reply.Refusal) : reply.Value;

    private const int ScoreDecimals = 4;

    /// <summary>Converts each item and returns the results as a list.</summary>
    public static IReadOnlyList<TResult> MapAll<T, TResult>(IEnumerable<T> items, Func<T, TResult> selector) => [.. items.Select(selector)];

    /// <summary>Parses stored text as JSON if it is valid JSON, and otherwise returns it as a JSON string.</summary>
    public static JsonElement? ToJsonElement(string? text)
    {
        if (text is null)
        {
            return null;
        }

        try
        {
            if (StrictJson.LooksLikeJson(text))
            {
                using var document = StrictJson.Parse(text);
                return document.RootElement.Clone();
            }
        }
        catch (JsonException)
        {
            // The text only looks like JSON.
        }

        return JsonSerializer.SerializeToElement(text);
    }

    /// <summary>Converts a free-form JSON parameter to text. A string is returned unchanged, and any other value as its JSON text.</summary>
    public static string? ToText(this object? value) => (value is null ? (JsonElement?)null : Client.ApiJson.From(value)).ToText();

    /// <inheritdoc cref="ToText(object?)"/>
    public static string? ToText(this JsonElement? value) => value is { ValueKind: JsonValueKind.String } text ? text.GetString() : value?.GetRawText();

    public static double ToMilliseconds(TimeSpan duration) => Math.Round(duration.TotalMilliseconds, 3);

    public static double RoundScore(double score) => Math.Round(score, ScoreDecimals);

    public static Dto.Session From(SessionView session) =>
        new(
            session.Id.Value,
            session.AgentId,
            session.Status == SessionStatus.Active ? "active" : "ended",
            From(session.Budget),
            session.StartedAt,
            session.EndedAt,
            ToJsonElement(session.Context),
            ToJsonElement(session.Result),
            MapAll(session.Trace, From),
            session.StepCount,
            session.RunningTasks,
            session.RunningCalls,
            From(session.Tasks!)
        );

    public static Dto.SessionTasks From(TaskCounts tasks) =>
        new(
            tasks.Waiting + tasks.Running + tasks.Asking + tasks.Completed + tasks.Failed + tasks.Canceled,
            tasks.Waiting,
            tasks.Running,
            tasks.Asking,
            tasks.Completed,
            tasks.Failed,
            tasks.Canceled,
            tasks.Cost.ToDecimal(),
            MapAll(tasks.Failures, group => new Dto.FailureReason(group.Reason, group.Count) { Workers = group.Workers }),
            tasks.WaitReason,
            Actors.Recursive.ResumeRules.CountDenied(tasks)
        );

    public static Dto.Tool From(DiscoveredTool tool, IPeerDirectory directory) =>
        new(
            tool.Id.Value,
            tool.Definition.Name,
            new ToolDescription(tool.Definition.Description, tool.Definition.Lessons).ToString(),
            tool.Definition.Capabilities,
            ToJsonElement(tool.Definition.InputSchema),
            tool.Definition.Price.ToDecimal(),
            tool.Definition.PerTokens,
            tool.Definition.Price.Currency.Code,
            tool.PeerId,
            tool.Reputation,
            RoundScore(tool.Score),
            tool.Tier,
            ToTrust(tool.Relation),
            directory.GetDisplayName(tool.PeerId),
            directory.GetAudienceName(tool.Definition.Audience),
            tool.Definition.Hints is { } hints and not (null, null, null, null, null)
                ? new Dto.DeclaredAnnotations(hints.Title, hints.IsReadOnly, hints.IsDestructive, hints.IsIdempotent, hints.IsOpenWorld)
                : null,
            tool.Definition.HasNoRefunds ? true : null,
            tool.Definition.IsUnavailable ? true : null
        );

    /// <summary>Returns the value of a result's <c>trust</c> field for a provider.</summary>
    public static string ToTrust(PeerRelation relation) =>
        relation switch
        {
            PeerRelation.Self => "own",
            PeerRelation.Member => "circle",
            PeerRelation.Trusted => "trusted",
            _ => "stranger",
        };

    /// <summary>Converts files to their references.</summary>
    public static IReadOnlyList<JsonElement> ToReferences(IReadOnlyList<FileRef> files) =>
        [.. files.Select(file => JsonSerializer.SerializeToElement(file.ToJson()))];

    /// <summary>Converts the result of a tool call to its API record.</summary>
    /// <param name="result">The result.</param>
    /// <param name="parameters">The call's parameters as JSON text.</param>
    public static Dto.ToolResult From(InvocationResult result, string parameters) =>
        new(
            result.Ok,
            // The SDKs put a failed call's content into their exception.
            result.Ok
                ? result.Content
                : TerminalText.Escape(result.Content),
            ToJsonElement(result.Structured),
            MapAll(result.Blocks, block => JsonSerializer.SerializeToElement(ContentBlocks.ToJson(block))),
            result.TruncationNote is not null,
            result.TruncationNote,
            result.Error,
            ToMilliseconds(result.Duration),
            result.Cost.ToDecimal(),
            result.Refunded.ToDecimal(),
            From(result.Receipt),
            ToolResultReward.Compute(result.Ok, result.Content, result.Structured, parameters),
            result.Session is { Trace: [var step] } ? From(step) : null,
            result.Session is { } session ? From(session.Budget) : null,
            Files: ToReferences(result.Files),
            IsNull: result.Structured is "null" ? true : null
        );

    public static Dto.Receipt? From(PaymentReceipt? receipt) =>
        receipt is null ? null : new(receipt.ChannelId.Value, receipt.RequestId, receipt.Accepted.ToDecimal(), receipt.Spent.ToDecimal());

    /// <summary>Converts a run to its API representation. The id in the result is null if the run has not been recorded.</summary>
    public static Dto.Run From(TrajectoryView run, IPeerDirectory directory) =>
        new(
            run.TaskType,
            MapAll(run.Steps, From),
            run.Reward,
            ToJsonElement(run.Input),
            ToJsonElement(run.Output),
            run.PeerId,
            run.RecordedAt,
            run.Repairs,
            run.Tries,
            run.Successes,
            run.BodyBytes == 0 ? null : run.BodyBytes,
            directory.GetAudienceName(run.Audience),
            directory.IsTrusted(run.PeerId, run.Audience),
            run.IsOutline,
            RunInventory.DescribeVerdict(run.Reward),
            run.TrajectoryId.Length == 0 ? null : run.TrajectoryId,
            Exclusion: run.Exclusion
        );

    public static Dto.Bullet From(LessonInfo bullet, IPeerDirectory directory) =>
        new(
            bullet.Id,
            bullet.Section,
            bullet.Text,
            bullet.Helpful,
            bullet.Harmful,
            RoundScore(bullet.Score),
            bullet.Sources,
            bullet.Authors,
            bullet.LearntAt,
            bullet.Author,
            LessonResults.GetAuthorName(bullet, directory),
            directory.GetAudienceName(bullet.Audience),
            JsonRpc.OutsideText.GetName(bullet.Origin),
            bullet.IsSubscribed ? true : null
        );

    public static Dto.Channel From(PayerChannelView channel) =>
        new(
            "payer",
            channel.ChannelId?.Value,
            channel.PayeePeerId,
            channel.Deposit.ToDecimal(),
            channel.Accepted.ToDecimal(),
            channel.Deposit.Currency.Code,
            channel.Vouchers,
            FormatEnum(channel.Phase),
            channel.OnChain,
            channel.ChainId,
            channel.CallRefunds.ToDecimal(),
            channel is { OnChain: true, Phase: ChannelPhase.Closed } ? channel.Settled.ToDecimal() : null,
            channel.Phase == ChannelPhase.Closed ? channel.Refunded.ToDecimal() : null
        )
        {
            OnCredit = channel is { OnChain: false, Phase: ChannelPhase.Closed } ? channel.Settled.ToDecimal() : null,
            Signed = channel.Signed.ToDecimal(),
            InFlight = channel.InFlight,
            Opening = channel.Opening,
            ToppingUpTo = channel.ToppingUpTo?.ToDecimal(),
        };

    public static Dto.Channel From(PayeeChannelView channel) =>
        new(
            "payee",
            channel.ChannelId.Value,
            channel.PayerPeerId.Value,
            channel.Deposit.ToDecimal(),
            channel.Accepted.ToDecimal(),
            channel.Deposit.Currency.Code,
            channel.Vouchers,
            FormatEnum(channel.Phase),
            channel.OnChain,
            channel.ChainId,
            channel.CallRefunds.ToDecimal(),
            channel.OnChain ? channel.Settled.ToDecimal() : null,
            channel.Phase == ChannelPhase.Closed ? channel.Refunded.ToDecimal() : null
        )
        {
            OnCredit = channel is { OnChain: false, Phase: ChannelPhase.Closed } ? channel.Settled.ToDecimal() : null,
            Spent = channel.Spent.ToDecimal(),
            Open = channel.Open,
        };

    /// <summary>Returns an enum value's name in lowercase, as the API uses it. The name must be a single word.</summary>
    public static string FormatEnum<T>(T value)
        where T : struct, Enum => value.ToString().ToLowerInvariant();

    /// <summary>Converts a validated request amount to an amount in the given currency.</summary>
    public static Amount ToAmount(this decimal value, Currency currency) => new((ulong)(value * Amount.Scale), currency);

    /// <summary>Converts a validated request amount to an amount in the currency with the given code.</summary>
    public static Amount ToAmount(this decimal value, string currency) => value.ToAmount(Currency.Parse(currency));

    /// <summary>Converts a request's budget to an amount.</summary>
    /// <param name="budget">The budget.</param>
    /// <param name="currency">The currency code that the request's session or channel requires, or null if any currency is allowed.</param>
    /// <exception cref="JsonRpcException">The budget has another currency.</exception>
    public static Amount ToLimit(this Dto.BudgetTerms budget, string? currency) =>
        currency is null || budget.Currency is null || budget.Currency == currency
            ? budget.Max.ToAmount(currency ?? budget.Currency ?? Currency.Usdc.Code)
            : throw JsonRpcException.BadParams($"'budget.currency' is {budget.Currency}, but the request is paid in {currency}. Omit 'budget.currency'.");

    public static Dto.Budget From(BudgetView budget) =>
        new(
            budget.Max.ToDecimal(),
            budget.Spent.ToDecimal(),
            budget.Reserved.ToDecimal(),
            budget.Remaining.ToDecimal(),
            budget.Max.Currency.Code,
            budget.Tokens > 0 ? budget.Tokens : null,
            budget.MaxTokens
        );

    private static Dto.TraceStep From(TraceStep step) =>
        new(
            step.Index,
            step.Kind,
            step.Name,
            step.StartedAt,
            ToMilliseconds(step.Duration),
            step.Cost.ToDecimal(),
            step.Ok,
            step.Error,
            ToJsonElement(step.Input),
            ToJsonElement(step.Output),
            step.Cost.Currency.Code
        )
        {
            Workers = step.Workers,
        };

    private static Dto.KnownStep From(TrajectoryStepView step) =>
        new(
            step.Kind,
            step.Name,
            step.Thought,
            ToJsonElement(step.Input),
            ToJsonElement(step.Output),
            step.Cost.ToDecimal(),
            ToMilliseconds(step.Duration),
            step.Ok,
            step.Error
        );
}
