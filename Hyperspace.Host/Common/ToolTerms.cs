using Hyperspace.Client.Api;

namespace Hyperspace.Host.Common;

/// <summary>Formats the conditions that a buyer must see with a tool's price.</summary>
internal static class ToolTerms
{
    /// <summary>Returns a formatted price, followed by any conditions.</summary>
    public static string Append(string price, Tool tool) =>
        price + (tool.NoRefunds == true ? ", no refunds" : "") + (tool.Unavailable == true ? ", unavailable" : "");
}
