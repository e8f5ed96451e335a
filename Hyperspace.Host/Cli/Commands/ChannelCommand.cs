using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace channel</c> command, which manages the running peer's payment channels.</summary>
internal static class ChannelCommand
{
    public static Command Create() =>
        new("channel", "Manage payment channels.")
        {
            new ApiCommand<MicropaymentsChannelOpen>("open", "Open a channel to a payee.").With(r => r.Currency, r => r.Chain).Runs(ChangeAsync),
            new ApiCommand<MicropaymentsChannelPay>("pay", "Send a payment over a channel. Exits with code 1 if the outcome of the payment is unknown.")
                .With(r => r.Memo)
                .Option(r => r.RequestId, "--request-id")
                .Runs(PayAsync),
            new ApiCommand<MicropaymentsChannelTopUp>("topup", "Add funds to a channel's deposit.").Runs(ChangeAsync),
            new ApiCommand<MicropaymentsChannelClose>("close", "Close a channel. An escrow refunds the unspent deposit. On credit, the debt remains.").Runs(
                ChangeAsync
            ),
            new ApiCommand<MicropaymentsChannelList>("list", "List incoming and outgoing channels.").Shows(PrintChannels),
            new ApiCommand<MicropaymentsChannelGet>("get", "Show a channel's details.").Shows(PrintChannel),
        };

    private static Task ChangeAsync(CommandContext cli, IRequest<Channel> request)
    {
        cli.OutcomeIfCanceled = "The peer may still move the deposit. Check 'hyperspace channel list' before you repeat the command.";
        return cli.ShowAsync(request, PrintChannel);
    }

    private static Task PayAsync(CommandContext cli, MicropaymentsChannelPay request)
    {
        var id = request.RequestId ?? TransferClient.CreateId();
        cli.OutcomeIfCanceled = $"The payment may still complete, and is not refunded. {GetRetryAdvice(id)}";
        return cli.ShowAsync(request with { RequestId = id }, PrintPayment, payment => payment.Outcome != "accepted");
    }

    private static string GetRetryAdvice(string id) => $"To get the outcome, repeat the command with --request-id {id}. You will not be charged twice.";

    private static void PrintPayment(ChannelPayment payment)
    {
        Print.Fields(payment);
        Print.Notices(payment.Outcome == "accepted" ? null : $"The payee has not confirmed the payment. {GetRetryAdvice(payment.RequestId)}");
    }

    private static void PrintChannels(IReadOnlyList<Channel> channels) =>
        new Table<Channel>("This peer has no channels. The first paid call opens one.")
            .Label("PEER", channel => $"{GetDirection(channel)} {PeerNames.Replace(channel.PeerId ?? "a wallet")}")
            .Label("STATE", channel => channel.Phase)
            .Number("PAID", channel => channel.Accepted)
            .Number("DEPOSIT", channel => Quantities.Money(channel.Deposit, channel.Currency))
            .Label("FUNDS", channel => channel.OnChain ? "escrow" : "credit")
            .Label("ID", ShortIds.ForChannel)
            .Print(channels);

    private static void PrintChannel(Channel channel)
    {
        string? Money(decimal? amount) => amount is { } known ? Quantities.Money(known, channel.Currency) : null;
        Print.Rows([
            new(GetDirection(channel), channel.PeerId ?? "a wallet"),
            new("state", DescribeState(channel)),
            new("funds", channel.OnChain ? $"escrow on chain {channel.ChainId}" : "credit"),
            new("deposit", Money(channel.Deposit)),
            new("topping up to", Money(channel.ToppingUpTo)),
            new("paid", Money(channel.Accepted)),
            new("payments", channel.Vouchers),
            new("unconfirmed", channel.Signed > channel.Accepted ? Money(channel.Signed - channel.Accepted) : null),
            new("used", Money(channel.Spent)),
            new("call refunds", channel.CallRefunds > 0 ? Money(channel.CallRefunds) : null),
            // A credit channel moves no money.
            new("settled", Money(channel.Settled)),
            new("refunded", channel.OnChain ? Money(channel.Refunded) : null),
            new("on credit", Money(channel.OnCredit)),
            new("ID", channel.ChannelId),
        ]);
        if (channel.OnCredit > 0)
        {
            Print.Lines("This channel ran on credit, so closing it moved no money. To see the debts, run 'hyperspace ledger balances --prefix peer:'.");
        }
    }

    private static string GetDirection(Channel channel) => channel.Side == "payer" ? "to" : "from";

    private static string DescribeState(Channel channel) =>
        channel switch
        {
            { Opening: true } => "opening, not confirmed by the payee yet",
            { InFlight: true } => $"{channel.Phase}, with a payment in flight",
            _ => channel.Phase,
        };
}
