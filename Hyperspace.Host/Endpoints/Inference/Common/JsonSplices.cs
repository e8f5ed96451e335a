using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Changes parts of a JSON text. All other bytes stay as they are, and are not copied.</summary>
/// <param name="source">The memory from which the edited elements were parsed.</param>
internal sealed class JsonSplices(ReadOnlyMemory<byte> source)
{
    private readonly List<(int Start, int Length, byte[] Text)> _splices = [];

    /// <summary>Returns a string as JSON.</summary>
    public static string Quote(string text) => JsonSerializer.Serialize(text, JsonText.Plain);

    /// <summary>Adds or replaces a member of an object.</summary>
    public void Set(JsonElement parent, string name, string json)
    {
        if (parent.FindMember(name) is { } old)
        {
            var (start, end) = Locate(old);
            Add(start, json, end - start);
        }
        else
        {
            Add(Locate(parent).End - 1, $"{(parent.GetPropertyCount() > 0 ? "," : "")}{Quote(name)}:{json}");
        }
    }

    /// <summary>Removes a member from an object that has further members.</summary>
    public void Remove(JsonElement parent, string name)
    {
        var members = parent.EnumerateObject().ToList();
        var index = members.FindIndex(member => member.NameEquals(name));
        var start = index == 0 ? Locate(parent).Start + 1 : Locate(members[index - 1].Value).End;
        var end = Locate(members[index].Value).End;
        var comma = index == 0 ? source.Span[end..].IndexOf((byte)',') + 1 : 0;
        Add(start, "", end + comma - start);
    }

    public void AppendText(JsonElement text, string suffix) => Add(Locate(text).End - 1, Quote(suffix)[1..^1]);

    public void AppendItem(JsonElement array, string json) => Add(Locate(array).End - 1, array.GetArrayLength() > 0 ? $",{json}" : json);

    public void InsertBefore(JsonElement item, string json) => Add(Locate(item).Start, $"{json},");

    /// <summary>Returns the changed text in pieces, which refer to the source but not to its document.</summary>
    public List<ReadOnlyMemory<byte>> ToSegments()
    {
        List<ReadOnlyMemory<byte>> segments = [];
        var position = 0;
        foreach (var (start, length, text) in _splices.OrderBy(splice => splice.Start))
        {
            segments.AddRange(source[position..start], text);
            position = start + length;
        }

        return [.. segments, source[position..]];
    }

    private void Add(int start, string json, int replacedBytes = 0) => _splices.Add((start, replacedBytes, Encoding.UTF8.GetBytes(json)));

    private (int Start, int End) Locate(JsonElement element)
    {
        var raw = JsonMarshal.GetRawUtf8Value(element);
        return source.Span.Overlaps(raw, out var start)
            ? (start, start + raw.Length)
            : throw new ArgumentException("The element is from another text.", nameof(element));
    }
}
