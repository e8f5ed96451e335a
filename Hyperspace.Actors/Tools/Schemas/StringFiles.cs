using System.Text.Json;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>The string that takes a file's place.</summary>
internal enum StringForm
{
    /// <summary>The text of a text file, and otherwise base64.</summary>
    Contents,
    Base64,
    DataUrl,
}

/// <summary>The files in a tool's parameters that stand where its schema wants a string. One instance serves one validation.</summary>
internal sealed class StringFiles
{
    private readonly List<(string Path, StringForm Form)> _found = [];

    /// <summary>The number of files that were found.</summary>
    public int Count => _found.Count;

    /// <summary>Returns the form of the file at a JSON Pointer, or null if the schema accepts its reference.</summary>
    public StringForm? Find(string path) => _found.FindIndex(file => file.Path == path) is >= 0 and var index ? _found[index].Form : null;

    /// <summary>Forgets the files that a rejected alternative of the schema has added.</summary>
    public void Truncate(int count) => _found.RemoveRange(count, _found.Count - count);

    /// <summary>Returns false unless a value is a file, and its schema wants a string. Adds an error if the contents cannot be that string.</summary>
    public bool TryAdd(JsonElement schema, JsonElement value, string path, List<SchemaError> errors)
    {
        if (FileRef.Parse(value) is not { } file || !WantsString(schema))
        {
            return false;
        }

        // Few schemas state a format, so the parameter's name decides too.
        var name = path.Split('/').Last(part => !int.TryParse(part, out _)).TrimEnd('s');
        var format = schema.GetStringOrNull("format") ?? schema.GetStringOrNull("contentEncoding");
        bool IsNamed(params string[] endings) => endings.Any(ending => name.EndsWith(ending, StringComparison.OrdinalIgnoreCase));
        if (format is "path" or "file-path" || (format is null && IsNamed("path", "filename", "file_name")))
        {
            errors.Add(new(path, "is a path on the tool's machine, and cannot take a file. Put a worker around the tool that saves the file"));
        }
        else if (file.Size > FileLimits.MaxInlineBytes)
        {
            errors.Add(new(path, $"is a string, and can take a file of at most {FileLimits.MaxInlineBytes} bytes. Send a link instead"));
        }

        var form = format switch
        {
            "uri" or "uri-reference" or "iri" or "url" => StringForm.DataUrl,
            not null when format.StartsWith("Gradio File Input", StringComparison.Ordinal) => StringForm.DataUrl,
            "base64" or "byte" or "binary" => StringForm.Base64,
            _ when IsNamed("url", "uri") => StringForm.DataUrl,
            _ when name.Contains("base64", StringComparison.OrdinalIgnoreCase) || name.Contains("b64", StringComparison.OrdinalIgnoreCase) => StringForm.Base64,
            _ => StringForm.Contents,
        };
        _found.Add((path, form));
        return true;
    }

    private static bool WantsString(JsonElement schema)
    {
        string?[] types = [schema.GetStringOrNull("type"), .. schema.GetArrayOrEmpty("type").Select(type => $"{type}")];
        return types.Contains("string") && !types.Contains("object") && !schema.TryGetProperty("enum", out _) && !schema.TryGetProperty("const", out _);
    }
}
