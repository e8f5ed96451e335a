using AkkaRemote;
using Hyperspace.Contracts.Wire;

if (args is not [_, .., var keyFile])
{
    Console.Error.WriteLine("Usage: akka-remote ADDRESS... KEYFILE");
    return 2;
}

await using var peer = new PeerConnection(args[..^1], keyFile);

var session = await peer.AskAsync<SessionInfo>(
    new BeginSession
    {
        Budget = new BudgetTerms { MaxMicro = 500_000, Currency = "USDC" },
    }
);
Console.WriteLine($"session {session.Id} has a budget of {session.Budget.MaxMicro / 1e6} {session.Budget.Currency}");

await peer.AskAsync<StoredNote>(new StoreNote { ContentJson = "\"The order system is called Ada.\"" });
var recalled = await peer.AskAsync<RecalledNotes>(new RecallNotes { Query = "what is the order system called" });
Console.WriteLine($"note: {recalled.Notes[0].Content}");

var found = await peer.AskAsync<FoundTools>(new DiscoverTools { Query = "research on the web" });
foreach (var tool in found.Tools)
{
    Console.WriteLine($"tool {tool.Name}, {tool.PriceMicro / 1e6} {tool.Currency}: {tool.Description}");
}

await peer.AskAsync<SessionInfo>(new EndSession { SessionId = session.Id });
return 0;
