using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Tells the log what this peer's tools did for others, and what its agents had done by other peers. What was asked and answered is not
/// told.</summary>
internal sealed partial class CallLog(ILogger logger, TimeProvider time)
{
    private const int MaxError = 300;
    private readonly LogPace _sold = new(time, burst: 20, TimeSpan.FromSeconds(10));
    private readonly LogPace _failed = new(time, burst: 20, TimeSpan.FromSeconds(10));
    private readonly LogPace _called = new(time, burst: 20, TimeSpan.FromSeconds(10));

    /// <summary>A tool of this peer was run for somebody else.</summary>
    /// <param name="tool">The tool's name.</param>
    /// <param name="caller">Who called; null: a client over HTTP.</param>
    /// <param name="earned">What was paid for it, and not given back.</param>
    /// <param name="error">Why it failed; null when it did not.</param>
    /// <param name="duration">How long it ran.</param>
    public void Served(string tool, PayerId? caller, Amount earned, string? error, TimeSpan duration)
    {
        var (milliseconds, who) = ((long)duration.TotalMilliseconds, caller?.Value ?? "a client over HTTP");
        if (error is not null)
        {
            if (logger.IsEnabled(LogLevel.Warning) && _failed.TryTake(out var more))
            {
                LogFailed(tool, who, milliseconds, CutText.ToLength(error, MaxError), more);
            }
        }
        else if (logger.IsEnabled(LogLevel.Information) && _sold.TryTake(out var more))
        {
            if (earned.IsZero)
            {
                LogServed(tool, who, milliseconds, more);
            }
            else
            {
                LogSold(tool, who, earned, milliseconds, more);
            }
        }
    }

    /// <summary>An agent of this peer had a tool of another one run.</summary>
    /// <param name="tool">The tool.</param>
    /// <param name="answer">An <see cref="InvocationResult"/> or a <see cref="Refusal"/>.</param>
    /// <param name="duration">How long it took.</param>
    public void Called(ToolId tool, object answer, TimeSpan duration)
    {
        if (!logger.IsEnabled(LogLevel.Information) || !_called.TryTake(out var more))
        {
            return;
        }

        var milliseconds = (long)duration.TotalMilliseconds;
        switch (answer)
        {
            case InvocationResult { Ok: true } result:
                LogCalled(tool.Value, result.Cost, milliseconds, more);
                break;
            case InvocationResult result:
                LogCallFailed(tool.Value, result.Cost, milliseconds, CutText.ToLength(result.Error ?? "", MaxError), more);
                break;
            case Refusal refusal:
                LogRefused(tool.Value, milliseconds, refusal.Code, CutText.ToLength(refusal.Message, MaxError), more);
                break;
        }
    }

    [LoggerMessage(EventId = 2201, Level = LogLevel.Information, Message = "Sold {Tool} to {Caller} for {Price} in {Milliseconds} ms{More}")]
    private partial void LogSold(string tool, string caller, Amount price, long milliseconds, string more);

    [LoggerMessage(EventId = 2202, Level = LogLevel.Information, Message = "Ran {Tool} for {Caller} free of charge in {Milliseconds} ms{More}")]
    private partial void LogServed(string tool, string caller, long milliseconds, string more);

    [LoggerMessage(EventId = 2203, Level = LogLevel.Warning, Message = "{Tool} failed for {Caller} after {Milliseconds} ms: {Error}{More}")]
    private partial void LogFailed(string tool, string caller, long milliseconds, string error, string more);

    [LoggerMessage(EventId = 2204, Level = LogLevel.Information, Message = "Called {Tool} for {Cost} in {Milliseconds} ms{More}")]
    private partial void LogCalled(string tool, Amount cost, long milliseconds, string more);

    [LoggerMessage(EventId = 2205, Level = LogLevel.Information, Message = "{Tool} was called for {Cost} and failed after {Milliseconds} ms: {Error}{More}")]
    private partial void LogCallFailed(string tool, Amount cost, long milliseconds, string error, string more);

    [LoggerMessage(EventId = 2206, Level = LogLevel.Information, Message = "{Tool} was not called, after {Milliseconds} ms: {Code}: {Error}{More}")]
    private partial void LogRefused(string tool, long milliseconds, string code, string error, string more);
}
