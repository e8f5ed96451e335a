using System.Security.Cryptography;
using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// One fetch: asks the server, and if that wants money takes an offer, has the session set the amount aside, has the
/// authorization journalled, and only then sends it. Whatever was sent is committed or released in the session as soon as its outcome is known.
/// </summary>
/// <param name="services">The peer.</param>
/// <param name="journal">The actor that journals: answers an event with the <see cref="Authorization"/> as it now stands, or a <see cref="Refusal"/>.</param>
/// <param name="command">What the caller wants.</param>
/// <param name="call">The request, checked.</param>
internal sealed partial class FetchCall(FetchServices services, IActorRef journal, FetchCommands.Fetch command, HttpCall call)
{
    private const int TraceCharacters = 16 * 1024;

    // Servers are known to give one challenge to two calls; the next one is another.
    private const int MaxChallenges = 5;
    private static readonly TimeSpan JournalTimeout = TimeSpan.FromSeconds(30);
    private readonly DateTimeOffset _startedAt = services.Time.GetUtcNow();
    private readonly long _started = services.Time.GetTimestamp();

    /// <summary>What the caller wants.</summary>
    public FetchCommands.Fetch Command => command;

    /// <summary>Whether the server has asked to be paid.</summary>
    public bool IsAskedToPay { get; private set; }

    /// <summary>What the guard's lists and the trace call fetches from that server.</summary>
    public static string OperationOf(Uri url) => "fetch:" + url.Authority;

    /// <summary>A hash that two requests share only if they are the same.</summary>
    public static string FingerprintOf(FetchCommands.Fetch command) =>
        Convert.ToHexStringLower(
            SHA256.HashData(
                JsonSerializer.SerializeToUtf8Bytes(
                    new object?[]
                    {
                        command.Method,
                        command.Url,
                        command.Headers.OrderBy(h => h.Key, StringComparer.Ordinal).Select(h => new[] { h.Key, h.Value }),
                        command.Body,
                    }
                )
            )
        );

    /// <summary>Asks the server, and pays if it must be paid; signs an authorization of this number at most.</summary>
    public async Task<object> RunAsync(int number)
    {
        var free = Amount.Zero(command.MaxPrice.Currency);
        switch (await services.AskSessionAsync(new SessionCommands.Check(command.SessionId, OperationOf(call.Url), free)).ConfigureAwait(false))
        {
            case Refusal refusal:
                return refusal;
            case GuardVerdict { Allowed: false } verdict:
                return new Refusal(verdict.Code!, verdict.Reason!);
        }

        for (var attempt = 1; ; attempt++)
        {
            var (answer, failure) = await SendAsync(token => services.Client.SendAsync(call, token)).ConfigureAwait(false);
            if (answer is not { Status: 402 })
            {
                return await FreeAsync(answer, failure).ConfigureAwait(false);
            }

            IsAskedToPay = true;
            if (call.Url.Scheme != Uri.UriSchemeHttps && !PublicAddresses.IsLoopback(call.Url.Host))
            {
                return new Refusal(
                    ErrorCodes.PaymentRequired,
                    $"{call.Url.Authority} wants to be paid, but is not reached by https: anybody between could take the payment's place. Nothing was signed."
                );
            }

            var (offer, chain, none) = Offers.Choose(
                answer,
                call.Body ?? [],
                command.MaxPrice,
                services.Chains,
                services.Stripe is not null,
                HasAuthorization,
                services.Time.GetUtcNow()
            );
            if (none is not null)
            {
                return none;
            }

            var outcome = await PayAsync(number, offer!, chain).ConfigureAwait(false);
            if (outcome is not Refusal { Code: ErrorCodes.Conflict } || attempt == MaxChallenges)
            {
                return outcome;
            }
        }
    }

    /// <summary>Sends an authorization again that left before, and signs none.</summary>
    public Task<object> RunAgainAsync(Authorization authorization) => SendPaidAsync(authorization, again: true);

    private bool HasAuthorization => call.Headers.Keys.Any(h => h.Equals("Authorization", StringComparison.OrdinalIgnoreCase));

    private async Task<object> FreeAsync(HttpAnswer? answer, string? failure)
    {
        var free = Amount.Zero(command.MaxPrice.Currency);
        var reservationId = NewReservation();
        var unreachable = answer is null ? new Refusal(ErrorCodes.PeerUnreachable, $"{call.Url.Authority} gave no answer: {failure} Nothing was paid.") : null;
        if (await ReserveAsync(reservationId, free, channelKey: null).ConfigureAwait(false) is { } refused)
        {
            return unreachable ?? refused;
        }

        var step = Step(free, unreachable, answer);
        await services
            .AskSessionAsync(
                answer is null
                    ? new SessionCommands.Release(command.SessionId, reservationId, step)
                    : new SessionCommands.Commit(command.SessionId, reservationId, free, step)
            )
            .ConfigureAwait(false);
        return unreachable ?? (object)Response(answer!, FetchPayment.None, null);
    }

    private async Task<Refusal?> ReserveAsync(string reservationId, Amount amount, string? channelKey) =>
        await services
            .AskSessionAsync(new SessionCommands.Reserve(command.SessionId, reservationId, amount, OperationOf(call.Url), channelKey, FingerprintOf(command)))
            .ConfigureAwait(false) switch
        {
            Reserved => null,
            Refusal refusal => refusal,
            var other => new Refusal(ErrorCodes.Internal, $"The session answered with {other.GetType().Name}."),
        };

    private async Task<object> RecordAsync(IFetchEvent happened)
    {
        try
        {
            return await journal.Ask<object>(new FetchRecord(happened), JournalTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.JournalFailed, "The journal of payments did not answer in time, so nothing was sent.");
        }
    }

    private async Task<(T? Answer, string? Failure)> SendAsync<T>(Func<CancellationToken, Task<T>> send)
        where T : class?
    {
        using var deadline = new CancellationTokenSource(command.Timeout);
        try
        {
            return (await send(deadline.Token).ConfigureAwait(false), null);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return (null, $"It took longer than {command.Timeout.TotalMilliseconds:0} ms.");
        }
        catch (Exception e) when (e is HttpRequestException or IOException)
        {
            return (null, (e.InnerException is AddressRefusedException refused ? refused.Message : e.Message).TrimEnd('.') + ".");
        }
    }

    private FetchResponse Response(HttpAnswer answer, FetchPayment payment, Authorization? authorization)
    {
        var text = answer.Text();
        return new FetchResponse(
            answer.Status,
            answer.Headers,
            text ?? Convert.ToBase64String(answer.Body),
            text is null,
            answer.IsCut,
            payment,
            authorization?.View(),
            command.IdempotencyKey,
            services.Time.GetElapsedTime(_started)
        );
    }

    private TraceStep Step(Amount cost, Refusal? refusal, HttpAnswer? answer)
    {
        var ok = refusal is null && answer is { IsSuccess: true };
        var error =
            refusal is not null ? $"{refusal.Code}: {refusal.Message}"
            : ok ? null
            : $"{ErrorCodes.ToolFailed}: The server answered {answer?.Status}.";
        return new TraceStep(
            0,
            "fetch",
            OperationOf(call.Url),
            _startedAt,
            services.Time.GetElapsedTime(_started),
            cost,
            ok,
            error,
            Cut($"{call.Method} {call.Url.GetLeftPart(UriPartial.Path)}"),
            answer is null ? null : Cut(answer.Text() ?? $"[{answer.Headers.GetValueOrDefault("content-type", "a file")}, {answer.Body.Length} bytes]")
        );
    }

    private static string Because(HttpAnswer? answer, string? failure) =>
        answer is null ? $" ({failure!.TrimEnd('.')})" : $" (the server answered {answer.Status})";

    private static string NewReservation() => $"fetch-{Guid.CreateVersion7():N}";

    private static string Cut(string text) => CutText.ToLength(text, TraceCharacters);
}

/// <summary>Asks the actor to journal an event; answered with the <see cref="Authorization"/> as it then stands, or a <see cref="Refusal"/>.</summary>
internal sealed record FetchRecord(IFetchEvent Event);
