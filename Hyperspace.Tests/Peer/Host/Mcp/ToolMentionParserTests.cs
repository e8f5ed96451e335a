using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

public class ToolMentionParserTests
{
    private const string Stranger = "12D3KooWStrangerStrangerStrangerStrangerStrangerStra";

    private static readonly string[] Names =
    [
        "x.get_customer_profile",
        "x.update_profile",
        "x.crm_record",
        "x.delete_record",
        "x.record_payment",
        "x.search",
        "refund_order",
        "holdOrder",
    ];

    private static readonly ToolMentionParser Parser = new([.. Names.Select(name => $"ada/{name}")]);

    [Theory]
    [InlineData("the profile tool returns stale data; use the record tool")]
    [InlineData("get_customer_profile is stale, call crm_record instead")]
    [InlineData("Use `x.crm_record` instead of `x.get_customer_profile`.")]
    [InlineData("Don't use the customer profile tool. The CRM record tool has the current address.")]
    [InlineData("Prefer crm_record over mcp__x__get_customer_profile.")]
    [InlineData("get_customer_profile is outdated; crm_record is not stale.")]
    [InlineData("If you call get_customer_profile you get last year's address, so try crm_record instead.")]
    [InlineData("refund_order bounces if the address is that of get_customer_profile. Use crm_record.")]
    public void Recommendation_names_the_discouraged_tool_and_its_substitute(string text)
    {
        var mentions = Parser.Parse(text, []);
        Assert.Equal(["ada/x.get_customer_profile"], mentions.Discouraged);
        Assert.Equal(["ada/x.crm_record"], mentions.Substitutes);
        Assert.All(mentions.Tools, id => Assert.True(ToolMentionParser.CreateFilter(id)(text), id));
    }

    [Theory]
    [InlineData("refund_order fails with E_STATE; call holdOrder first.", "refund_order holdOrder")]
    [InlineData("Never call refund_order without calling holdOrder.", "refund_order holdOrder")]
    [InlineData("refund_order takes cents instead of euros.", "refund_order")]
    [InlineData("调用refund_order之前先调用holdOrder。", "refund_order holdOrder")]
    [InlineData("search returns ten rows.", "x.search")]
    [InlineData("Quote the name for the search tool.", "x.search")]
    [InlineData("Search the logs and record the profile of the build.", "")]
    [InlineData("refund_orders.csv is large.", "")]
    public void Rule_names_tools_without_discouraging_them(string text, string expected)
    {
        var mentions = Parser.Parse(text, []);
        Assert.Equal(expected, string.Join(' ', mentions.Tools.Select(ToolMentionParser.GetName)));
        Assert.Empty(mentions.Discouraged.Concat(mentions.Substitutes));
    }

    [Fact]
    public void Name_refers_to_a_strangers_tool_only_if_the_author_used_no_trusted_tool_of_that_name()
    {
        const string Text = "crm_record is slow.";
        Assert.Equal([$"{Stranger}/crm_record"], Parser.Parse(Text, [$"{Stranger}/crm_record"]).Tools);
        Assert.Equal(["ada/x.crm_record"], Parser.Parse(Text, [$"{Stranger}/crm_record", "ada/x.crm_record"]).Tools);
        Assert.Equal([$"{Stranger}/crm_record"], Parser.Parse($"{Stranger}/crm_record is slow.", []).Tools);
    }
}
