using System.Text.Json.Nodes;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>The behavior and price of a <see cref="CatalogTool"/>.</summary>
internal enum CatalogToolKind
{
    /// <summary>Returns a short result at no cost.</summary>
    Free,

    /// <summary>Returns a short result for a price.</summary>
    Paid,

    /// <summary>Streams tokens for a price.</summary>
    Streaming,

    /// <summary>Returns 4 MB for a price.</summary>
    Large,
}

/// <summary>A tool that exactly one seller offers.</summary>
/// <param name="Domain">The seller's line of business.</param>
/// <param name="Subject">The noun that no other tool's description contains.</param>
/// <param name="Verb">The operation, which one tool of every seller performs.</param>
/// <param name="Detail">The second sentence of the description.</param>
/// <param name="Kind">The behavior and price.</param>
internal sealed record CatalogTool(string Domain, string Subject, string Verb, string Detail, CatalogToolKind Kind)
{
    public string Name => $"{Verb}_{Subject}";

    /// <summary>A short search query for the tool.</summary>
    public string Query => $"{Verb} {Domain} {Subject}";

    /// <summary>Returns the parameters of <c>tool.register</c>.</summary>
    public JsonObject ToRegistration(Uri server) =>
        new()
        {
            ["name"] = Name,
            ["description"] = $"{char.ToUpperInvariant(Verb[0])}{Verb[1..]} the {Subject} of a {Domain} account. {Detail}",
            ["capabilities"] = new JsonArray(Domain, Subject),
            ["inputSchema"] = new JsonObject
            {
                ["type"] = "object",
                ["properties"] = new JsonObject
                {
                    ["query"] = Describe("string", $"Keywords or IDs that select the {Subject}."),
                    ["since"] = Describe("string", "The earliest date, in ISO 8601 format."),
                    ["limit"] = Describe("integer", "The maximum number of results. Default: 20."),
                },
                ["required"] = new JsonArray("query"),
            },
            ["provider"] = new JsonObject { ["type"] = "http", ["url"] = new Uri(server, Kind.ToString()).ToString() },
            ["price"] = Kind == CatalogToolKind.Free ? 0 : ToolCatalog.Price,
            ["perTokens"] = Kind == CatalogToolKind.Streaming ? 100 : 0,
            ["audience"] = "public",
        };

    private static JsonObject Describe(string type, string description) => new() { ["type"] = type, ["description"] = description };
}

/// <summary>Ten tools for each of twelve sellers. The tools of one seller make a capability record of about 5.6 kB.</summary>
internal static class ToolCatalog
{
    /// <summary>The price of a paid call, in USDC.</summary>
    public const decimal Price = 0.001m;

    private static readonly string[] Sellers =
    [
        "billing invoices refunds coupons subscriptions payouts disputes taxes receipts mandates chargebacks",
        "weather forecasts storms tides pollen rainfall snowpack humidity lightning wildfires droughts",
        "coding commits branches tags releases pipelines artifacts reviews milestones snippets webhooks",
        "travel flights hotels trains ferries visas itineraries rentals cruises lounges baggage",
        "medical patients prescriptions allergies vaccines referrals diagnoses scans biopsies surgeries therapies",
        "shipping parcels pallets containers couriers tariffs manifests warehouses routes labels freight",
        "music albums playlists artists lyrics concerts podcasts genres chords samples royalties",
        "legal contracts patents trademarks statutes verdicts clauses filings affidavits licenses appeals",
        "farming crops seeds tractors harvests fertilizers orchards cattle irrigation silos pesticides",
        "school courses grades exams teachers lectures diplomas homework tuition classrooms scholarships",
        "housing apartments mortgages tenants leases appraisals floorplans evictions deeds parking renovations",
        "sports matches leagues athletes stadiums referees injuries trophies tickets transfers rankings",
    ];

    private static readonly (string Verb, string Detail, CatalogToolKind Kind)[] Operations =
    [
        ("list", "Returns one page of entries, newest first, each with its ID, title, owner and current status.", CatalogToolKind.Free),
        ("search", "Matches keywords against titles and notes, and returns the best entries with a short excerpt.", CatalogToolKind.Paid),
        ("watch", "Streams one line for each change as it happens, until the limit is reached or the caller stops.", CatalogToolKind.Streaming),
        ("export", "Returns all matching entries as CSV with a header row. The file can be several megabytes long.", CatalogToolKind.Large),
        ("create", "Validates the fields, stores a new entry and returns its ID. Fails if a duplicate already exists.", CatalogToolKind.Paid),
        ("update", "Changes only the given fields, keeps the previous version in the history and returns the new one.", CatalogToolKind.Paid),
        ("archive", "Hides the selected entries from lists and reports. An administrator can restore them for 30 days.", CatalogToolKind.Paid),
        ("compare", "Returns a table of the differences between two or more entries, field by field, with totals.", CatalogToolKind.Paid),
        ("summarize", "Groups the entries by month and returns counts, averages and the most notable outliers.", CatalogToolKind.Paid),
        ("verify", "Checks the entries for missing or inconsistent fields, and explains how to correct each problem.", CatalogToolKind.Paid),
    ];

    /// <summary>Search queries that match no tool and share no word with each other.</summary>
    public static IReadOnlyList<string> UnmatchedQueries { get; } =
    [
        "juggle quokka zymurgy",
        "whisk fjord kumquat",
        "yodel sphinx gazebo",
        "knit zephyr buzzwig",
        "puzzle oxbow jodhpur",
        "waltz igloo kazoo",
        "hum banjo squid",
        "jinx yacht gizmo",
    ];

    /// <summary>Returns the ten tools of a seller.</summary>
    /// <param name="seller">The seller's number, from 0 to 11.</param>
    public static IReadOnlyList<CatalogTool> GetTools(int seller)
    {
        var words = Sellers[seller].Split(' ');
        return [.. Operations.Select((operation, i) => new CatalogTool(words[0], words[i + 1], operation.Verb, operation.Detail, operation.Kind))];
    }
}
