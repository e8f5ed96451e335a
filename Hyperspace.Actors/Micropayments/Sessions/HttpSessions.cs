using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Sessions;

/// <summary>A channel after a session credential was applied.</summary>
/// <param name="Channel">The channel.</param>
/// <param name="HasNewVoucher">Whether the credential's voucher was higher than all earlier ones, which proves that it is not a replay.</param>
internal sealed record SessionUpdate(PayeeChannelView Channel, bool HasNewVoucher);

/// <summary>Applies the credentials of MPP sessions to their payment channels, for any kind of paid HTTP request. This type is thread-safe.</summary>
internal sealed class HttpSessions(MppSessionVerifier verifier, IReadOnlyActorRegistry registry)
{
    private const string OnChainPayerPrefix = "eip155:";

    /// <summary>The verifier of challenges and credentials.</summary>
    public MppSessionVerifier Verifier => verifier;

    /// <summary>The requests that are spending each channel's balance.</summary>
    public ChannelUsers Users { get; } = new();

    /// <summary>Converts a refusal from <see cref="ApplyAsync"/> to a payment problem. Returns null if a new payment would not fix the error.</summary>
    public static PaymentProblem? ToProblem(Refusal refusal) =>
        refusal.Code switch
        {
            ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentOverDeposit => PaymentProblem.Insufficient(refusal.Message),
            ErrorCodes.ChannelNotFound or ErrorCodes.ChannelRefused => PaymentProblem.NotVerified(refusal.Message),
            _ => null,
        };

    /// <summary>Loads the channel from the on-chain escrow, and performs the action that the client requested, such as a top-up.</summary>
    /// <param name="credential">The client's credential.</param>
    /// <param name="currency">The currency that the channel must use.</param>
    public async Task<Reply<SessionUpdate>> ApplyAsync(SessionCredential credential, Currency currency)
    {
        var opened = await AskAsync(new PayeeChannelCommands.OpenOnChain(credential.ChannelId, credential.ChainId, credential.Profile.Domain))
            .ConfigureAwait(false);
        if (opened.Value is not PayeeChannelView view)
        {
            return opened.Refusal!;
        }

        // A payer with a peer id pays over RPC. Reject its channel here, so that a third party that has seen its vouchers cannot spend its balance.
        if (!view.PayerPeerId.Value.StartsWith(OnChainPayerPrefix, StringComparison.Ordinal))
        {
            return new Refusal(
                ErrorCodes.ChannelRefused,
                "This payment channel is reserved for calls over the peer-to-peer protocol. Open a separate channel to pay over HTTP."
            );
        }

        if (credential.Action == SessionAction.Close && Users.IsReserved(credential.ChannelId))
        {
            return ChannelUsers.Busy;
        }

        var done = await AskAsync(
                credential.Action switch
                {
                    SessionAction.TopUp => new PayeeChannelCommands.TopUp(credential.ChannelId, view.PayerPeerId, view.Deposit.MicroUnits),
                    SessionAction.Close => new PayeeChannelCommands.Close(credential.ChannelId, view.PayerPeerId, credential.Voucher),
                    _ => new PayeeChannelCommands.AddToBalance(credential.ChannelId, view.PayerPeerId, credential.Voucher!),
                }
            )
            .ConfigureAwait(false);
        return done.Value switch
        {
            null => done.Refusal!,
            _ when view.Deposit.Currency != currency => new Refusal(ErrorCodes.ChannelRefused, "The payment channel uses a different currency than the price."),
            VoucherAccepted accepted => new SessionUpdate(view with { Accepted = accepted.Accepted, Spent = accepted.Spent }, !accepted.IsDuplicate),
            var changed => new SessionUpdate((PayeeChannelView)changed, HasNewVoucher: false),
        };
    }

    /// <summary>Sends a command to a channel. A refused voucher and a timeout are returned as refusals.</summary>
    /// <param name="message">The command.</param>
    /// <param name="wait">The time for which the command may wait at the channel.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. Do not pass a token for a command that changes state, because the change may already be persisted.
    /// </param>
    public async Task<Reply<IPayeeChannelReply>> AskAsync(IPayeeChannelMessage message, TimeSpan wait = default, CancellationToken cancellationToken = default)
    {
        try
        {
            var channels = registry.Get<ActorKeys.PayeeChannels>();
            return await channels.AskAsync<object>(message, wait + ChannelLimits.AskTimeout, cancellationToken).ConfigureAwait(false) switch
            {
                VoucherRefused { Code: ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentOverDeposit } refused => new Refusal(refused.Code, refused.Message),
                VoucherRefused refused => new Refusal(ErrorCodes.ChannelRefused, refused.Message),
                var reply => Reply<IPayeeChannelReply>.FromMessage(reply),
            };
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The payment channel did not respond in time. Retry with the same payment credential.");
        }
    }
}
