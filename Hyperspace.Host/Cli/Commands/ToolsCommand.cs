using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace tools</c> command.</summary>
internal static class ToolsCommand
{
    /// <summary>The help of <c>--header</c>.</summary>
    public const string HeaderHelp = "A header to send with each request, such as 'Authorization: Bearer …'.";

    public static Command Create() =>
        new Command("tools", "List and manage the tools that this peer offers.")
        {
            new ApiCommand<ToolList>("list", "List the tools that this peer offers.").Runs(ListAsync),
            new ApiCommand<ToolRegister>("add", "Offer a tool that is backed by your HTTP server or by a built-in tool.") { OfferOptions.CreateYes() }
                .Argument(r => r.Name)
                .Argument(r => r.Description)
                .Option(r => r.Provider.Url, help: "The URL to which the tool's parameters are posted. Required unless --builtin is specified.")
                .Option(r => r.Provider.Headers, help: HeaderHelp)
                .Option(r => r.Provider.Tool, "--builtin")
                .Option(r => r.Provider.Folder, parse: Values.FullPath)
                .Option(r => r.InputSchema, "--schema", "A file with the JSON Schema of the tool's parameters (default: accept any object).", Values.JsonFile)
                .Option(r => r.Capabilities, "--capability")
                .With(r => r.Price, r => r.PerTokens, r => r.Audience)
                .Runs(AddAsync),
            new ApiCommand<ToolPrice>("price", "Change a tool's price.").Runs(SetPriceAsync),
            new ApiCommand<ToolUnregister>("remove", "Stop offering a tool.").Shows(tool => $"Removed {tool.ToolId}."),
            new ApiCommand<ToolCalls>("calls", "List the calls that this peer served, with their callers and arguments.")
                .With(r => r.Tool, r => r.Caller, r => r.Limit, r => r.Offset)
                .Shows(PrintCalls),
            ToolsImportCommand.Create(),
            ToolsLoginCommand.Create(),
        }.Runs(ListAsync);

    /// <summary>Returns the line that confirms an offer.</summary>
    public static string FormatOffer(string toolId, decimal? price, string audience)
    {
        var terms = price > 0 ? $"for {price} USDC" : "free of charge";
        return $"Offered as {toolId} {terms} (audience: {audience}).";
    }

    /// <summary>Formats a tool's price for a listing.</summary>
    public static string FormatPrice(Tool tool)
    {
        var price = tool switch
        {
            { Price: 0 } => "free",
            { PerTokens: > 0 } => $"{Quantities.Money(tool.Price, tool.Currency)}/{tool.PerTokens} tokens",
            _ => Quantities.Money(tool.Price, tool.Currency),
        };
        return ToolTerms.Append(price, tool);
    }

    private static Task ListAsync(CommandContext cli) =>
        cli.TableAsync(
            new ToolList(),
            new Table<Tool>("This peer offers no tools. To offer one, see 'hyperspace help tools add'.")
                .Label("NAME", tool => tool.Name)
                .Label("AUDIENCE", tool => tool.Audience)
                .Number("PRICE", FormatPrice)
                .Text("DESCRIPTION", tool => ToolDescription.Parse(tool.Description).Text)
                .Optional("TAGS", tool => tool.Capabilities)
        );

    private static async Task SetPriceAsync(CommandContext cli, ToolPrice request)
    {
        var offer = await cli.CallAsync(request);
        await cli.ReportAsync(
            offer,
            $"{offer.ToolId} now costs {request.Price}. Callers are never charged more than the price that they approved.",
            offer.Access
        );
    }

    private static async Task AddAsync(CommandContext cli, ToolRegister request)
    {
        var type = request.Provider switch
        {
            { Url: not null, Tool: null } => "http",
            { Url: null, Tool: not null } => "builtin",
            _ => throw CommandException.Usage("Specify exactly one of --url (the tool's HTTP server) or --builtin (the name of a built-in tool)."),
        };
        var schema = request.InputSchema.ValueKind == JsonValueKind.Undefined ? Values.ToElement(new JsonObject()) : request.InputSchema;
        await OfferOptions.ConfirmAsync(cli, request);
        var offer = await cli.CallAsync(request with { InputSchema = schema, Provider = request.Provider with { Type = type } });
        await cli.ReportAsync(offer, FormatOffer(offer.ToolId, request.Price, offer.Audience), offer.Access);
    }

    private static void PrintCalls(IReadOnlyList<IncomingCall> calls) =>
        new Table<IncomingCall>("No matching calls were served.")
            .Label("CALLER", call => PeerNames.Replace(call.Caller))
            .Label("TOOL", call => call.Tool)
            .Label("WHEN", call => call.At)
            .Number("EARNED", call => Quantities.Money(call.Earned, call.Currency))
            .Text("ARGUMENTS", call => call.Arguments)
            .Label("ERROR", call => call.Error)
            .Optional("TOKENS", call => call.InputTokens + call.OutputTokens > 0 ? $"{call.InputTokens} in, {call.OutputTokens} out" : null)
            .Optional("RELATION", call => call.Trust)
            .Print(calls);
}
