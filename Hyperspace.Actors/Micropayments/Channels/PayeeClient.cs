using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The payer's client for a payee's <c>channel.*</c> RPC methods. Each method returns either the reply or a failure message instead of throwing.
/// </summary>
internal sealed class PayeeClient(UnaryCall call, TimeSpan deadline)
{
    /// <summary>Returns the refusal for a failure of <see cref="GetTermsAsync"/>. It advises a retry unless the payee denied the request.</summary>
    /// <param name="failure">The failure.</param>
    /// <param name="action">The action that failed, as a phrase that follows "Could not".</param>
    public static Refusal Explain(Refusal failure, string action) =>
        failure with
        {
            Message =
                failure.Code == ErrorCodes.OperationDenied
                    ? $"The payee denied the request. Nothing was signed or paid. Reason: {Truncation.ToLength(failure.Message, 500)}"
                    : $"Could not {action}. Nothing was signed or paid. Try again. Reason: {failure.Message}",
        };

    /// <summary>
    /// Requests the payee's payment terms for a chain, or the payee's preferred terms if the chain ID is 0. The request can also ask for a list of the channels
    /// between this peer and the payee.
    /// </summary>
    public Task<(ChannelTermsReply? Reply, Refusal? Failure)> GetTermsAsync(
        string payeePeerId,
        string currency,
        ulong chainId,
        ChannelsQuery? channels = null
    ) =>
        SendAsync(
            payeePeerId,
            RpcMethods.ChannelTerms,
            new ChannelTermsQuery
            {
                Currency = currency,
                ChainId = chainId,
                Channels = channels,
            },
            ChannelTermsReply.Parser
        );

    /// <summary>Requests that the payee open a channel.</summary>
    public Task<(OpenChannelReply? Reply, string? Failure)> OpenAsync(string payeePeerId, ChannelTerms terms, IdentityBinding binding, bool funded) =>
        CallAsync(
            payeePeerId,
            RpcMethods.ChannelOpen,
            new OpenChannel
            {
                Terms = terms,
                Binding = binding,
                Funded = funded,
            },
            OpenChannelReply.Parser
        );

    /// <summary>Asks the payee whether a request was paid. If the answer is no, the payee will also reject any later payment for that request.</summary>
    public Task<(ChannelStanding? Reply, string? Failure)> GetStatusAsync(string payeePeerId, ChannelQuery query) =>
        CallAsync(payeePeerId, RpcMethods.ChannelStatus, query, ChannelStanding.Parser);

    /// <summary>Sends a voucher directly to the payee.</summary>
    public Task<(VoucherPaymentReply? Reply, string? Failure)> PayAsync(string payeePeerId, VoucherPayment payment) =>
        CallAsync(payeePeerId, RpcMethods.ChannelVoucher, payment, VoucherPaymentReply.Parser);

    /// <summary>Requests that the payee increase a channel's deposit.</summary>
    public Task<(ChannelReply? Reply, string? Failure)> TopUpAsync(string payeePeerId, byte[] channelId, ulong depositMicro) =>
        CallAsync(
            payeePeerId,
            RpcMethods.ChannelTopUp,
            new TopUpChannel { ChannelId = ByteString.CopyFrom(channelId), DepositMicro = depositMicro },
            ChannelReply.Parser
        );

    /// <summary>Requests that the payee close the channel with the final voucher.</summary>
    public Task<(ChannelReply? Reply, string? Failure)> CloseAsync(string payeePeerId, Voucher final, ulong callRefundsMicro) =>
        CallAsync(payeePeerId, RpcMethods.ChannelClose, new CloseChannel { Voucher = final, CallRefundsMicro = callRefundsMicro }, ChannelReply.Parser);

    private async Task<(T? Reply, string? Failure)> CallAsync<T>(string peer, string method, IMessage request, MessageParser<T> parser)
        where T : class, IMessage<T>
    {
        var (reply, failure) = await SendAsync(peer, method, request, parser).ConfigureAwait(false);
        return (reply, failure?.Message);
    }

    private async Task<(T? Reply, Refusal? Failure)> SendAsync<T>(string peer, string method, IMessage request, MessageParser<T> parser)
        where T : class, IMessage<T>
    {
        try
        {
            var frame = await call(PeerId.Parse(peer), method, request.ToByteArray(), deadline).ConfigureAwait(false);

            // Discard unknown fields, which would otherwise be persisted with the channel's terms.
            return (parser.WithDiscardUnknownFields(true).ParseFrom(frame.Span), null);
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            var isDenied = e is RpcException { Status: RpcStatus.PermissionDenied };
            return (null, new Refusal(isDenied ? ErrorCodes.OperationDenied : ErrorCodes.PeerUnreachable, e.Message));
        }
    }
}
