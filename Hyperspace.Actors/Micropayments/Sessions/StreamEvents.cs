using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Sessions;

/// <summary>Formats the server-sent events and the receipt of a paid stream.</summary>
internal static class StreamEvents
{
    /// <summary>The content type of the event stream.</summary>
    public const string ContentType = "text/event-stream; charset=utf-8";

    /// <summary>Formats the event that delivers one token.</summary>
    public static string Message(string text) =>
        $"event: message\ndata: {text.ReplaceLineEndings("\n").Replace("\n", "\ndata: ", StringComparison.Ordinal)}\n\n";

    /// <summary>Formats the event that pauses the stream until the client POSTs a voucher for <paramref name="required"/>.</summary>
    public static string NeedVoucher(ChannelId channelId, Amount required, Amount accepted, Amount deposit) =>
        FormatEvent(
            "payment-need-voucher",
            new JsonObject
            {
                ["channelId"] = channelId.Value,
                ["requiredCumulative"] = FormatAmount(required),
                ["acceptedCumulative"] = FormatAmount(accepted),
                ["deposit"] = FormatAmount(deposit),
            }
        );

    /// <summary>Formats the final event of a stream, which contains the receipt.</summary>
    public static string Receipt(MppReceipt receipt) => FormatEvent("payment-receipt", receipt.ToJson());

    /// <summary>Formats the event that ends a stream with an error.</summary>
    public static string Error(string code, string message) => FormatEvent("error", new JsonObject { ["code"] = code, ["detail"] = message });

    /// <summary>Creates a receipt that states a channel's accepted and spent amounts, as the payee recorded them.</summary>
    /// <param name="credential">The credential that the receipt responds to.</param>
    /// <param name="accepted">The cumulative amount of the highest voucher.</param>
    /// <param name="spent">The part of the accepted amount that has been spent.</param>
    /// <param name="tokens">The number of tokens that the stream delivered, or null if the receipt is not for a stream.</param>
    /// <param name="now">The current time.</param>
    public static MppReceipt CreateReceipt(SessionCredential credential, Amount accepted, Amount spent, long? tokens, DateTimeOffset now)
    {
        var details = new JsonObject
        {
            ["intent"] = SessionProfile.Intent,
            ["challengeId"] = credential.ChallengeId,
            ["channelId"] = credential.ChannelId.Value,
            ["acceptedCumulative"] = FormatAmount(accepted),
            ["spent"] = FormatAmount(spent),
        };
        if (tokens is { } units)
        {
            details["units"] = units;
        }

        return new MppReceipt(credential.Profile.Method, credential.ChannelId.Value, now) { Details = details };
    }

    private static string FormatEvent(string name, JsonObject data) => $"event: {name}\ndata: {data.ToJsonString()}\n\n";

    private static string FormatAmount(Amount amount) => amount.MicroUnits.ToString(CultureInfo.InvariantCulture);
}
