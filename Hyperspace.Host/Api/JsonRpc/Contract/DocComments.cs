using System.Collections.Frozen;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>Reads the doc comments of the API records from the XML file that the compiler writes next to their assembly.</summary>
internal static partial class DocComments
{
    private static readonly Lazy<FrozenDictionary<string, XElement>> Members = new(Load);

    /// <summary>Returns a record's summary as plain text.</summary>
    public static string GetSummary(Type record) => ToPlainText(GetElement(record).Element("summary"));

    /// <summary>Returns the description of a record's parameter as plain text.</summary>
    public static string GetParameterDescription(Type record, string name) =>
        ToPlainText(GetElement(record).Elements("param").FirstOrDefault(p => p.Attribute("name")?.Value == name));

    private static XElement GetElement(Type record) =>
        Members.Value.GetValueOrDefault("T:" + record.FullName)
        ?? throw new InvalidOperationException($"{record.Name} has no doc comment, or {record.Assembly.GetName().Name}.xml is out of date.");

    private static string ToPlainText(XElement? text)
    {
        if (text is null)
        {
            return "";
        }

        var parts = text.Nodes().Select(node => node is XElement element ? element.Value : node.ToString(SaveOptions.DisableFormatting));
        return Spaces().Replace(string.Concat(parts), " ").Trim();
    }

    private static FrozenDictionary<string, XElement> Load() =>
        XDocument
            .Load(Path.Combine(AppContext.BaseDirectory, typeof(Client.Api.MethodAttribute).Assembly.GetName().Name + ".xml"))
            .Descendants("member")
            .ToFrozenDictionary(m => m.Attribute("name")!.Value, StringComparer.Ordinal);

    [GeneratedRegex(@"\s+")]
    private static partial Regex Spaces();
}
