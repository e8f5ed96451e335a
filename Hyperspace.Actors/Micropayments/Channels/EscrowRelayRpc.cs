using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Handles <c>escrow.relay</c>. A peer without gas calls this method to ask its channel's counterparty to send a transaction.</summary>
internal sealed class EscrowRelayRpc(IEscrows escrows, DailyQuotas quotas, TimeProvider time)
{
    private readonly Lock _gate = new();
    private long _minute;
    private int _strangerRequests;

    /// <summary>Registers the handler.</summary>
    public void Register(IRpc rpc) =>
        ChannelRpc.Serve(rpc, RpcMethods.EscrowRelay, BatchCalls.Parser, async (calls, caller, _) =>
            new EscrowRelayReply { RefusedMessage = await RelayAsync(calls, quotas.IsStranger(caller.Value)).ConfigureAwait(false) ?? "" }
        );

    private async Task<string?> RelayAsync(BatchCalls calls, bool isStranger)
    {
        if (
            calls.Claims.Count > ChannelLimits.MaxClaimsPerTransaction
            || calls.CalculateSize() > ChannelLimits.MaxRelayBytes
            || calls.Claims.Any(claim => claim.Voucher is null)
            || calls.Claims.Select(claim => claim.Terms).Append(calls.Terms).Any(terms => terms is null || !ChannelIds.AreWellFormed(terms))
        )
        {
            throw new RpcException(
                RpcStatus.InvalidArgument,
                $"escrow.relay requires well-formed terms and at most {ChannelLimits.MaxClaimsPerTransaction} claims, in {ChannelLimits.MaxRelayBytes} bytes."
            );
        }

        if (escrows.Find(calls.Terms) is not BatchEscrow escrow || calls.Claims.Any(claim => escrows.Find(claim.Terms) != escrow))
        {
            return "This peer is not configured for that escrow contract and token.";
        }

        if (isStranger && !TryCountRequest())
        {
            return $"This peer handles {ChannelLimits.MaxRelayRequestsPerMinute} relay requests a minute from all strangers together. Try again later.";
        }

        try
        {
            return await escrow.RelayAsync(calls, isStranger ? quotas.RelayGas : null).ConfigureAwait(false);
        }
        catch (IOException)
        {
            return "This peer cannot read the chain. Try again later.";
        }
    }

    private bool TryCountRequest()
    {
        lock (_gate)
        {
            var minute = time.GetUtcNow().ToUnixTimeSeconds() / TimeSpan.SecondsPerMinute;
            _strangerRequests = minute == _minute ? _strangerRequests + 1 : 1;
            _minute = minute;
            return _strangerRequests <= ChannelLimits.MaxRelayRequestsPerMinute;
        }
    }
}
