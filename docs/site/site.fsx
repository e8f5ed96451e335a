// Builds the documentation site in artifacts/site. Needs a Debug build of Hyperspace.Client/Remoting. Usage: dotnet fsi build.fsx -- site
// The pages are written for GitHub, so this script copies them to artifacts/site-source in the form that DocFX needs.
open System
open System.Collections.Generic
open System.Diagnostics
open System.IO
open System.Text.Json
open System.Text.RegularExpressions

Environment.CurrentDirectory <- Path.Combine(__SOURCE_DIRECTORY__, "..", "..")
let source = Path.GetFullPath "artifacts/site-source"

/// Runs in this folder, whose tool manifest keeps DocFX (100 MB) out of the root's 'dotnet tool restore'.
let dotnet (arguments: string list) =
    use started = Process.Start(ProcessStartInfo("dotnet", arguments, WorkingDirectory = __SOURCE_DIRECTORY__))
    started.WaitForExit()
    if started.ExitCode <> 0 then
        eprintfn "The site failed to build. Fix each warning and error above in its original file: artifacts/site-source holds copies."
        exit started.ExitCode

let link = Regex @"(?<=\]\()[^\s:#)]+(?=[#)])"
let isImage (path: string) = Regex.IsMatch(path, @"\.(svg|webp|png)$")

/// Returns the repository path of a link's target. A folder with a README stands for that README.
let resolve (page: string) (target: string) =
    let path = Path.GetRelativePath(".", Path.Combine(Path.GetDirectoryName page, target)).Replace('\\', '/').TrimEnd '/'
    if File.Exists $"{path}/README.md" then $"{path}/README.md" else path

/// Returns the path on the site. Dots that begin a name are dropped, because DocFX and GitHub Pages skip hidden files.
let sitePath (path: string) =
    let placed = if path.StartsWith "docs/" then path.Substring "docs/".Length else $"repository/{path}"
    let visible = Regex.Replace(placed, @"(?<=/)\.", "").Replace("README.md", "index.md")
    if path.EndsWith ".md" || isImage path then visible else $"{visible}.md"

let createFile (path: string) =
    let file = FileInfo(Path.Combine(source, path))
    file.Directory.Create()
    file.FullName

/// GitHub needs an escaped pipe in a table's code span, but DocFX would show the backslash.
let unescapePipes (markdown: string) =
    Regex.Replace(markdown, @"(?m)^\|.*", fun row -> Regex.Replace(row.Value, "`[^`]+`", fun code -> code.Value.Replace(@"\|", "|")))

let staged = HashSet<string>()

/// Copies a file and everything that it links to. A source file or a folder becomes a page, so that the site needs no repository host.
let rec stage (path: string) =
    let write (markdown: string) = File.WriteAllText(createFile (sitePath path), markdown)
    let header = $"---\n_noindex: true\n---\n# `{path}`\n\n"
    if staged.Add path then
        if Directory.Exists path then
            let names = Directory.GetFileSystemEntries path |> Seq.map Path.GetFileName |> Seq.except [ "bin"; "obj"; "node_modules"; "__pycache__" ]
            let items = [ for name in Seq.sort names -> $"- [`{name}`]({Path.GetFileName path}/{name})\n" ]
            write (header + stageLinks path (String.Concat items))
        elif isImage path then
            File.Copy(path, createFile (sitePath path))
        elif path.EndsWith ".md" then
            write (stageLinks path (unescapePipes (File.ReadAllText path)))
        else
            write $"{header}``````{Path.GetExtension(path).TrimStart '.'}\n{File.ReadAllText(path).TrimEnd()}\n``````\n"

/// A link without a target stays as it is, and DocFX reports it.
and stageLinks (page: string) (markdown: string) : string =
    link.Replace(markdown, fun (found: Match) ->
        let target = resolve page found.Value
        if Path.Exists target then
            stage target
            $"~/{sitePath target}"
        else
            found.Value)

/// Returns the pages that an index links to, each with its group: the label of its table row, or else the heading above it.
let readIndex (index: string) =
    let mutable heading = ""
    let entries = List<string * string>()
    for line in File.ReadLines index do
        if line.StartsWith '#' then heading <- line.TrimStart('#', ' ')
        let label = Regex.Match(line, @"^\| ([^|\[]+) \|")
        for found in link.Matches line do
            entries.Add((if label.Success then label.Groups[1].Value else heading), resolve index found.Value)
    List.ofSeq entries

/// Writes a folder's sidebar in the order of its index, and fails if the index omits a page.
let writeSidebar (folder: string) (index: string) =
    let pages = set [ for file in Directory.GetFiles($"docs/{folder}", "*.md") -> file.Replace('\\', '/') ]
    let entries = (folder, index) :: readIndex index |> List.filter (snd >> pages.Contains) |> List.distinctBy snd
    let omitted = pages - set (List.map snd entries)
    if not omitted.IsEmpty then
        eprintfn "%s does not list %s. Add a link to each page." index (String.Join(", ", omitted))
        exit 1
    let item (_, page: string) = {| name = (File.ReadLines page |> Seq.head).TrimStart('#', ' '); href = $"~/{sitePath page}" |}
    let sidebar =
        [ for group, members in List.groupBy fst entries do
              if members.Length = 1 || group.ToLowerInvariant() = folder then
                  yield! List.map (item >> box) members
              else
                  yield {| name = group; expanded = true; items = List.map item members |} ]
    File.WriteAllText(createFile $"{folder}/toc.yml", JsonSerializer.Serialize sidebar)

for folder in [ source; "artifacts/site" ] do
    if Directory.Exists folder then Directory.Delete(folder, true)

stage "docs/README.md"
for folder in [ "start"; "guides"; "concepts"; "reference" ] do
    writeSidebar folder "docs/README.md"
File.Copy("docs/site/docfx.json", createFile "docfx.json")
File.Copy("docs/site/toc.yml", createFile "toc.yml")
File.Copy("docs/site/main.css", createFile "template/public/main.css")
File.Copy("docs/site/main.js", createFile "template/public/main.js")
File.Copy("Hyperspace.Host/dashboard/src/icon.svg", createFile "icon.svg")

// Publishing puts the client's dependencies next to it, where DocFX looks for them.
dotnet [ "publish"; "../../Hyperspace.Client/Remoting"; "--no-build"; "-c"; "Debug"; "-o"; Path.Combine(source, "bin") ]
dotnet [ "tool"; "restore" ]
dotnet [ "docfx"; Path.Combine(source, "docfx.json"); "--warningsAsErrors" ]
