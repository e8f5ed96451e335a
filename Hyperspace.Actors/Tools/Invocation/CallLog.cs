using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Logs the calls that this peer serves and the calls that its agents make to other peers. Parameters and results are not logged.</summary>
internal sealed partial class CallLog(ILogger logger, TimeProvider time)
{
    public const int MaxErrorLength = 300;
    private readonly LogRateLimiter _servedRateLimit = new(time, burst: 20, TimeSpan.FromSeconds(10));
    private readonly LogRateLimiter _failedRateLimit = new(time, burst: 20, TimeSpan.FromSeconds(10));
    private readonly LogRateLimiter _calledRateLimit = new(time, burst: 20, TimeSpan.FromSeconds(10));

    /// <summary>Logs a call that this peer served for an external caller.</summary>
    /// <param name="tool">The tool's name.</param>
    /// <param name="caller">The caller, or null for an HTTP client.</param>
    /// <param name="earned">The amount paid, excluding refunds.</param>
    /// <param name="error">The error, or null if the call succeeded.</param>
    /// <param name="duration">The duration of the run.</param>
    public void RecordInbound(string tool, PayerId? caller, Amount earned, string? error, TimeSpan duration)
    {
        var milliseconds = (long)duration.TotalMilliseconds;
        var callerName = caller?.Value ?? "an HTTP client";
        if (error is not null)
        {
            if (logger.IsEnabled(LogLevel.Warning) && _failedRateLimit.TryTake(out var more))
            {
                LogFailed(tool, callerName, milliseconds, Truncation.ToLength(error, MaxErrorLength), more);
            }
        }
        else if (logger.IsEnabled(LogLevel.Information) && _servedRateLimit.TryTake(out var more))
        {
            if (earned.IsZero)
            {
                LogServed(tool, callerName, milliseconds, more);
            }
            else
            {
                LogSold(tool, callerName, earned, milliseconds, more);
            }
        }
    }

    /// <summary>Logs a call from one of this peer's agents to a remote tool.</summary>
    /// <param name="tool">The tool's id.</param>
    /// <param name="response">An <see cref="InvocationResult"/> or a <see cref="Refusal"/>.</param>
    /// <param name="duration">The duration of the call.</param>
    /// <param name="servesEndUser">Whether an error may repeat an end user's text.</param>
    public void RecordOutbound(ToolId tool, object response, TimeSpan duration, bool servesEndUser = false)
    {
        if (!logger.IsEnabled(LogLevel.Information) || !_calledRateLimit.TryTake(out var more))
        {
            return;
        }

        var milliseconds = (long)duration.TotalMilliseconds;
        switch (response)
        {
            case InvocationResult { Ok: true } result:
                LogCalled(tool.Value, result.Cost, milliseconds, more);
                break;
            case InvocationResult result:
                LogCallFailed(tool.Value, result.Cost, milliseconds, Describe(result.Error ?? ""), more);
                break;
            case Refusal refusal:
                LogRefused(tool.Value, milliseconds, refusal.Code, Describe(refusal.Message), more);
                break;
        }

        string Describe(string error) =>
            servesEndUser ? ErrorText.Conceal(error)! : Truncation.ToLength(Redactor.Apply(error, Audience.Private), MaxErrorLength);
    }

    [LoggerMessage(EventId = 2207, Level = LogLevel.Error, Message = "Unhandled exception in tool {Tool} while serving an external call")]
    public partial void LogUnhandled(Exception exception, string tool);

    [LoggerMessage(EventId = 2201, Level = LogLevel.Information, Message = "Sold {Tool} to {Caller} for {Price} in {Milliseconds} ms{More}")]
    private partial void LogSold(string tool, string caller, Amount price, long milliseconds, string more);

    [LoggerMessage(EventId = 2202, Level = LogLevel.Information, Message = "Ran {Tool} for {Caller} free of charge in {Milliseconds} ms{More}")]
    private partial void LogServed(string tool, string caller, long milliseconds, string more);

    [LoggerMessage(EventId = 2203, Level = LogLevel.Warning, Message = "Tool {Tool} failed for {Caller} after {Milliseconds} ms: {Error}{More}")]
    private partial void LogFailed(string tool, string caller, long milliseconds, string error, string more);

    [LoggerMessage(EventId = 2204, Level = LogLevel.Information, Message = "Called {Tool} for {Cost} in {Milliseconds} ms{More}")]
    private partial void LogCalled(string tool, Amount cost, long milliseconds, string more);

    [LoggerMessage(EventId = 2205, Level = LogLevel.Information, Message = "Call to {Tool} cost {Cost} and failed after {Milliseconds} ms: {Error}{More}")]
    private partial void LogCallFailed(string tool, Amount cost, long milliseconds, string error, string more);

    [LoggerMessage(EventId = 2206, Level = LogLevel.Information, Message = "Call to {Tool} returned no result after {Milliseconds} ms: {Code}: {Error}{More}")]
    private partial void LogRefused(string tool, long milliseconds, string code, string error, string more);
}
