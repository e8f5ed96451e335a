using System.Collections.Frozen;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>The doc comments of the contract's records, which the compiler writes beside their assembly.</summary>
internal static partial class DocComments
{
    private static readonly Lazy<FrozenDictionary<string, XElement>> Members = new(Load);

    /// <summary>What a record is.</summary>
    public static string SummaryOf(Type record) => Plain(Of(record).Element("summary"));

    /// <summary>What one of its parameters is.</summary>
    public static string ParameterOf(Type record, string name) => Plain(Of(record).Elements("param").FirstOrDefault(p => p.Attribute("name")?.Value == name));

    private static XElement Of(Type record) =>
        Members.Value.TryGetValue("T:" + record.FullName, out var member)
            ? member
            : throw new InvalidOperationException($"{record.Name} has no doc comment, or {record.Assembly.GetName().Name}.xml was left behind.");

    private static string Plain(XElement? text) =>
        text is null
            ? ""
            : Spaces()
                .Replace(
                    string.Concat(text.Nodes().Select(node => node is XElement element ? element.Value : node.ToString(SaveOptions.DisableFormatting))),
                    " "
                )
                .Trim();

    private static FrozenDictionary<string, XElement> Load() =>
        XDocument
            .Load(Path.Combine(AppContext.BaseDirectory, typeof(Client.Api.MethodAttribute).Assembly.GetName().Name + ".xml"))
            .Descendants("member")
            .ToFrozenDictionary(m => m.Attribute("name")!.Value, StringComparer.Ordinal);

    [GeneratedRegex(@"\s+")]
    private static partial Regex Spaces();
}
