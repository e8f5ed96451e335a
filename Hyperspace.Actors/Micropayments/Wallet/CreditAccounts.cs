using System.Globalization;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>Reads and reduces debts in the channel list. Methods throw <see cref="IOException"/> if the channel list refuses or does not respond.</summary>
internal sealed class CreditAccounts(IReadOnlyActorRegistry registry)
{
    /// <summary>Returns the IDs of the peers that this peer may owe.</summary>
    public async Task<IReadOnlyList<string>> ListCreditorsAsync() => (await AskAsync<Counterparties>(new CreditCommands.ListCreditors())).PeerIds;

    /// <summary>Returns this peer's net debts to a peer, one for each currency.</summary>
    public Task<List<Amount>> GetOwedToAsync(string peer) => GetPositionsAsync(peer, sign: -1);

    /// <summary>Returns a peer's net debts to this peer, one for each currency.</summary>
    public Task<List<Amount>> GetOwedByAsync(string peer) => GetPositionsAsync(peer, sign: 1);

    /// <summary>Records a confirmed debt payment, at most once per nonce.</summary>
    public Task RecordAsync(string peer, Amount amount, bool isReceived, string nonce, OnChainPayment payment) =>
        AskAsync<PeerCredits>(new CreditCommands.RecordPayment(peer, amount, isReceived, nonce, "debt payment", payment));

    private async Task<List<Amount>> GetPositionsAsync(string peer, int sign) =>
        [
            .. from credit in (await AskAsync<PeerCredits>(new CreditCommands.Get(peer))).Credits
            let micro = sign * Int128.Parse(credit.Position.Units, CultureInfo.InvariantCulture)
            where micro > 0
            select new Amount((ulong)Int128.Min(micro, Amount.MaxMicroUnits), Currency.Parse(credit.Position.Currency)),
        ];

    private async Task<T> AskAsync<T>(object command)
        where T : class
    {
        var reply = await registry
            .Get<ActorKeys.Channels>()
            .AskEntityAsync<T>(command, 3 * ChannelLimits.AskTimeout, (_, _) => new(ErrorCodes.Timeout, "The channel list did not respond."));
        if (reply.IsRefused)
        {
            throw new IOException(reply.Refusal.Message);
        }

        return reply.Value;
    }
}
