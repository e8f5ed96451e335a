using Akka.Actor;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Providers;

/// <summary>The parts of the peer that a <see cref="ProviderCharge"/> uses.</summary>
internal sealed record ChargeServices(InvocationServices Calls, ActorSystem System, DailyQuotas Quotas, ScopedTokens Tokens, SpendingLines Lines);

/// <summary>Counts one request to the operator's own provider against its token, its session and the day.</summary>
/// <remarks>
/// A request starts if its limits cover its estimated input, and then holds its allowed output. It waits if only other requests' reservations are in its way.
/// Disposal replaces the estimate with the reported usage, even beyond a limit, because the provider bills that usage.
/// </remarks>
public sealed class ProviderCharge : IAsyncDisposable
{
    private readonly ChargeServices _services;
    private readonly InferenceOptions _options;
    private readonly SoldModel _model;
    private readonly UsageEstimate _estimate;
    private readonly Reservation _reservation;
    private readonly SpendingLines.Line _line;
    private readonly CancellationTokenSource _exhausted = new();
    private readonly CancellationTokenSource _canceled = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly IDisposable? _sessionLink;
    private Task _holding = Task.CompletedTask;
    private long? _startedAt;
    private bool _isOpen;
    private TokenUsage? _reported;
    private string? _error;
    private TurnOutcome _outcome = TurnOutcome.Served;

    internal ProviderCharge(ChargeServices services, InferenceOptions options, SoldModel model, UsageEstimate estimate, Reservation reservation)
    {
        _services = services;
        _options = options;
        _model = model;
        _estimate = estimate;
        _reservation = reservation;
        _line = services.Lines.Join(options);
        _sessionLink = services.Calls.Cancellations.Link(options.SessionId, _canceled);
    }

    /// <summary>The error of a request that <see cref="Exhausted"/> has ended.</summary>
    public static ModelError ExhaustedError { get; } =
        new(
            402,
            "budget_exceeded",
            "The token's running requests have used up its limit, so this answer was stopped. Set an output limit in each request, or raise the token's limit."
        );

    /// <summary>The error of a request whose session was canceled while it ran.</summary>
    public static ModelError CanceledError { get; } =
        ModelError.From(new(ErrorCodes.SessionEnded, "The session was canceled, so this answer was stopped. Begin a new session."));

    /// <summary>Canceled with the request's session.</summary>
    public CancellationToken Canceled => _canceled.Token;

    /// <summary>Canceled if the request has no output limit, and has run for longer than its token can pay for.</summary>
    public CancellationToken Exhausted => _exhausted.Token;

    /// <summary>A lower bound of the usage so far.</summary>
    public TokenUsage Seen { get; set; }

    /// <summary>Frees the request's slot at the provider.</summary>
    internal Action<TurnOutcome>? OnEnded { get; set; }

    private TimeProvider Time => _services.Calls.Peer.Time;

    private ModelPrice Price => _model.Offer.Price;

    // A request without a reservation could not be charged.
    private Amount Required => Amount.MicroUsdc(Price.IsZero ? 0 : Math.Max(1, Price.GetCost(_estimate.Required).MicroUnits));

    /// <summary>Sets the final usage. Without this call, a request that was sent is charged an estimate.</summary>
    public void Report(TokenUsage usage) => _reported = usage;

    /// <summary>Records a failure. It is free, unless the provider had begun to answer.</summary>
    public void Fail(ProviderFault fault)
    {
        _error = ErrorText.Format(ErrorCodes.ToolFailed, $"The request failed with status {fault.Status}.");
        _outcome = fault.DivertsRequests() ? TurnOutcome.Failed : TurnOutcome.Served;
        _reported ??= Seen == default ? Seen : null;
    }

    /// <summary>Charges the request. Only the first call has an effect.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_ended.IsCancellationRequested)
        {
            return;
        }

        OnEnded?.Invoke(_outcome);
        await _ended.CancelAsync().ConfigureAwait(false);
        await _holding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var usage = _startedAt is { } start ? _reported ?? _estimate.After(Time.GetElapsedTime(start), Seen) : default;
        var cost = Price.GetCost(usage);
        if (_options.TokenId is { } token)
        {
            _services.Tokens.Commit(token, _reservation.Id, cost, isBilled: true);
        }

        if (_isOpen)
        {
            _services.Quotas.Spending.Record(_model.Backend.ApiKey is null ? 0 : cost.MicroUnits);
            _reservation.IsBilled = true;
            _reservation.Tokens = usage.Input + usage.Output;
            await _reservation.CommitAsync(cost, _error).ConfigureAwait(false);
            _line.OnEnded();
        }

        _services.Lines.Leave(_options);
        _sessionLink?.Dispose();
        _canceled.Dispose();
        _exhausted.Dispose();
        _ended.Dispose();
    }

    /// <summary>Waits until the limits cover the request. Returns a refusal if they never will, or if the wait is canceled.</summary>
    internal async Task<Refusal?> OpenAsync(CancellationToken cancellationToken)
    {
        if (Price.IsZero && _model.Backend.ApiKey is not null && await FindMoneyLimitAsync().ConfigureAwait(false) is { } limit)
        {
            var cause = $"Model '{_model.Offer.Name}' has an API key but no price, so {limit} cannot apply. Nothing was sent.";
            return new(ErrorCodes.OperationDenied, $"{cause} The operator can repeat 'hyperspace models sell' with --price-in and --price-out.");
        }

        var turn = _line.Front.WaitAsync(cancellationToken);
        try
        {
            await turn.ConfigureAwait(false);
            return await ReserveTokenAsync(cancellationToken).ConfigureAwait(false) ?? await ReserveSessionAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return CallQueue.Canceled;
        }
        finally
        {
            if (turn.IsCompletedSuccessfully)
            {
                _line.Front.Release();
            }
        }
    }

    /// <summary>Records that the request is being sent.</summary>
    internal void Start()
    {
        _startedAt = Time.GetTimestamp();
        if (_estimate.OutputLimit is null && _options.TokenId is { } token && !Price.IsZero)
        {
            _holding = GrowHoldAsync(token, _startedAt.Value);
        }
    }

    // Every session has a budget, which may be meant only for tools if the session also limits tokens.
    private async Task<string?> FindMoneyLimitAsync()
    {
        if (_options.TokenId is not null)
        {
            return "the token's limit";
        }

        var session = await _reservation.GetSessionAsync().ConfigureAwait(false);
        return session.Value is { Budget.MaxTokens: null } ? "the budget of a session without maxTokens" : null;
    }

    private async Task<Refusal?> ReserveTokenAsync(CancellationToken cancellationToken)
    {
        while (_options.TokenId is { } token)
        {
            var changed = _services.Tokens.NextUpdate;
            var refusal = await HoldAsync(token, _estimate.Held).ConfigureAwait(false);
            if (refusal?.Code == ErrorCodes.BudgetExceeded && _estimate.Required.Output > 0)
            {
                return refusal with { Message = $"{refusal.Message} A request with a lower output limit reserves less." };
            }

            if (refusal?.Code != ErrorCodes.RateLimited)
            {
                return refusal;
            }

            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        return null;
    }

    private async Task<Refusal?> ReserveSessionAsync(CancellationToken cancellationToken)
    {
        var running = _line.WatchRunning();
        var verdict = (await _reservation.CheckAsync(Required).ConfigureAwait(false)).Value;
        while (verdict?.Code == ErrorCodes.BudgetExceeded && running is not null)
        {
            await running.WaitAsync(cancellationToken).ConfigureAwait(false);
            running = _line.WatchRunning();
            verdict = (await _reservation.CheckAsync(Required).ConfigureAwait(false)).Value;
        }

        var held = Math.Min(Price.GetCost(_estimate.Held).MicroUnits, verdict?.Remaining.MicroUnits ?? 0);
        var refusal = await _reservation.OpenAsync(Amount.MicroUsdc(Math.Max(held, Required.MicroUnits))).ConfigureAwait(false);
        if (refusal is null)
        {
            _isOpen = true;
            _line.OnStarted();
        }

        return refusal;
    }

    private async Task GrowHoldAsync(string token, long startedAt)
    {
        using var timer = new PeriodicTimer(ProviderLimits.HoldInterval, Time);
        using var stopping = _ended.Token.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync(CancellationToken.None).ConfigureAwait(false))
        {
            var usage = _estimate.After(Time.GetElapsedTime(startedAt), Seen);
            if (usage.Output > _estimate.Held.Output && await HoldAsync(token, usage).ConfigureAwait(false) is { Code: ErrorCodes.BudgetExceeded })
            {
                await _exhausted.CancelAsync().ConfigureAwait(false);
                return;
            }
        }
    }

    private Task<Refusal?> HoldAsync(string token, TokenUsage usage) =>
        ScopedTokens.ReserveAsync(_services.Calls.Registry, new(token, _reservation.Id, Required) { Estimate = Price.GetCost(usage) });
}
