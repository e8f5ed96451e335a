using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Microsoft.Build.Framework;
using Microsoft.Build.Utilities;

/// <summary>Writes the notices of every NuGet package from which a published file comes. Fails if a package has no known license text.</summary>
public sealed class WriteNotices : Task
{
    private static readonly Regex NoticeName = new("^(licen[cs]e|notice|third-?party-?notices)", RegexOptions.IgnoreCase);

    // Many packages share a text, so the entries refer to texts by number.
    private readonly List<string> _texts = [];

    /// <summary>The source paths of the published files.</summary>
    [Required]
    public string[] PublishedFiles { get; set; }

    /// <summary>Texts for packages without a license file. The metadata <c>License</c> is an SPDX identifier or a package's license URL.</summary>
    [Required]
    public ITaskItem[] LicenseTexts { get; set; }

    /// <summary>Files with the notices of components that are not NuGet packages.</summary>
    [Required]
    public string[] OtherNotices { get; set; }

    /// <summary>The file to write.</summary>
    [Required]
    public string Destination { get; set; }

    /// <inheritdoc/>
    public override bool Execute()
    {
        var packages = PublishedFiles.Select(FindPackage).OfType<string>().Distinct().OrderBy(folder => folder, StringComparer.Ordinal);
        var sections = new List<string> { "Hyperspace includes the components below. The numbered license texts follow the list." };
        sections.AddRange(OtherNotices.Select(Read));
        sections.Add(string.Join("\n\n", packages.Select(Describe)));
        sections.AddRange(_texts.Select((text, index) => $"Text {index + 1}\n\n{text}"));
        File.WriteAllText(Destination, string.Join($"\n\n{new string('=', 80)}\n\n", sections) + "\n");
        return !Log.HasLoggedErrors;
    }

    private static string FindPackage(string file)
    {
        var folder = Path.GetDirectoryName(file);
        while (folder is not null && !File.Exists(Path.Combine(folder, ".nupkg.metadata")))
        {
            folder = Path.GetDirectoryName(folder);
        }

        return folder;
    }

    private static string Read(string file) => File.ReadAllText(file).Replace("\r\n", "\n").Trim();

    private string Describe(string package)
    {
        var manifest = XDocument.Load(Directory.GetFiles(package, "*.nuspec").Single());
        string Field(string name) => manifest.Descendants().FirstOrDefault(element => element.Name.LocalName == name)?.Value;

        var license = Field("license") ?? Field("licenseUrl") ?? "none";
        var files = Directory.GetFiles(package).Where(file => NoticeName.IsMatch(Path.GetFileName(file))).OrderBy(file => file).ToList();
        if (!files.Any(file => Path.GetFileName(file).StartsWith("licen", StringComparison.OrdinalIgnoreCase)))
        {
            var choices = Regex.Split(license, " OR ");
            var standard = LicenseTexts.FirstOrDefault(text => choices.Contains(text.GetMetadata("License")));
            if (standard is null)
            {
                Log.LogError($"The package {Field("id")} has the unknown license '{license}'. Review it, and add its text to packaging/notices/licenses.");
                return "";
            }

            files.Insert(0, standard.ItemSpec);
        }

        string[] lines =
        [
            $"{Field("id")} {Field("version")}",
            Field("copyright") ?? $"By {Field("authors")}",
            Field("projectUrl"),
            $"License: {license} (text {string.Join(", ", files.Select(AddText))})",
        ];
        return string.Join("\n", lines.OfType<string>());
    }

    private int AddText(string file)
    {
        var text = Read(file);
        if (!_texts.Contains(text))
        {
            _texts.Add(text);
        }

        return _texts.IndexOf(text) + 1;
    }
}
