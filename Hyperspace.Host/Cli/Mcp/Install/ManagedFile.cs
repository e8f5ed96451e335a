namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>
/// Installs whole files from embedded templates. Each installed file contains a marker comment, so that a user's own file with the same name is never
/// overwritten or deleted.
/// </summary>
internal static class ManagedFile
{
    /// <summary>The marker text that every installed file must contain.</summary>
    public const string Marker = "Written by 'hyperspace mcp install'";

    /// <summary>Returns the text of an embedded template.</summary>
    public static string ReadTemplate(string name)
    {
        using var reader = new StreamReader(typeof(ManagedFile).Assembly.GetManifestResourceStream($"mcp-install/{name}")!);
        return reader.ReadToEnd();
    }

    /// <summary>Creates or updates a file, unless it belongs to the user. Returns whether the file changes.</summary>
    public static bool Write(string path, string text, FileChanges changes)
    {
        var current = changes.Read(path);
        if (current is not null && !IsManaged(current))
        {
            changes.Notes.Add($"{path} will be kept, because this command did not write it. To replace the file, delete it first.");
            return false;
        }

        changes.Write(path, text);
        return current != text;
    }

    /// <summary>Deletes a file, unless it belongs to the user.</summary>
    public static void Delete(string path, FileChanges changes)
    {
        if (changes.Read(path) is { } current && IsManaged(current))
        {
            changes.Write(path, null);
        }
    }

    /// <summary>Returns whether Hyperspace wrote a file's text.</summary>
    public static bool IsManaged(string text) => text.Contains(Marker, StringComparison.Ordinal);
}
