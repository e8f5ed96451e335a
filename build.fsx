// Developer tasks. Usage: dotnet fsi build.fsx -- TARGET...
// Each target runs once, after its dependencies. If a command fails, the script exits with that command's exit code.
open System
open System.Diagnostics
open System.IO

Environment.CurrentDirectory <- __SOURCE_DIRECTORY__

// MSBuild reads this variable as a property. Plain dotnet commands skip the analyzers.
Environment.SetEnvironmentVariable("RunAnalyzers", "true")

let run (command: string) (arguments: string list) =
    printfn "> %s %s" command (String.Join(" ", arguments))
    use started = Process.Start(ProcessStartInfo(command, arguments))
    let clock = Stopwatch.StartNew()
    // The compilers print nothing for minutes.
    while not (started.WaitForExit(TimeSpan.FromSeconds 20.)) do
        if List.tryHead arguments = Some "publish" then printfn "  Still compiling (%.0f s)" clock.Elapsed.TotalSeconds
    if started.ExitCode <> 0 then
        eprintfn "%s exited with code %d" command started.ExitCode
        exit started.ExitCode

let dotnet arguments = run "dotnet" arguments
let solution = "Hyperspace.sln"
let solidity = "Hyperspace.Actors/Micropayments/solidity"
let dashboard = "Hyperspace.Host/dashboard"
let lint = ".ci/lint/lint.mjs"
let release = [ "-c"; "Release" ]

let runtime =
    Environment.GetEnvironmentVariable "RUNTIME" |> Option.ofObj |> Option.defaultValue Runtime.InteropServices.RuntimeInformation.RuntimeIdentifier

let packed = Path.Combine("artifacts", "hyperspace")
let released = Path.GetFullPath(Path.Combine("artifacts", "release"))

// Only the restore for one platform includes its runtime pack, so it has a lock file of its own. The analyzers belong to the target 'build'.
let packaging = release @ [ "-p:NuGetLockFilePath=obj/pack.lock.json"; "-p:RunAnalyzers=false" ]

let publish runtime (folder: string) options =
    if Directory.Exists folder then Directory.Delete(folder, true)
    dotnet ([ "publish"; "Hyperspace.Host"; "--self-contained"; "-r"; runtime; "-o"; folder ] @ packaging @ [ "--tl:off" ] @ options)

let buildSite () = dotnet [ "fsi"; Path.Combine("docs", "site", "site.fsx") ]

let targets: (string * string * string list * (unit -> unit)) list =
    [ "restore", "Restore packages from the lock files.", [],
      fun () ->
          dotnet [ "restore"; solution; "--locked-mode" ]
          dotnet [ "tool"; "restore" ]
      "build", "Build the solution with warnings as errors.", [ "restore" ], fun () -> dotnet [ "build"; solution; "--no-restore" ]
      "test", "Run the tests, except the slow tests.", [ "build" ], fun () -> dotnet [ "test"; solution; "--no-build" ]
      "interop", "Run only the interop tests against third-party software.", [ "build" ],
      fun () ->
          System.Environment.SetEnvironmentVariable("HYPERSPACE_TESTS", "all")
          dotnet [ "test"; "Hyperspace.Tests/Interop"; "--no-build" ]
      "format", "Format the code.", [ "restore" ],
      fun () ->
          dotnet [ "format"; "style"; solution; "--no-restore" ]
          dotnet [ "csharpier"; "format"; "." ]
          run "node" [ lint; "--fix" ]
      "check-format", "Check that the code is formatted.", [ "restore" ],
      fun () ->
          dotnet [ "csharpier"; "check"; "." ]
          dotnet [ "format"; "style"; solution; "--no-restore"; "--verify-no-changes" ]
          run "node" [ lint ]
      "bench", "Run the benchmarks loop, libp2p, payments and scale. See Hyperspace.Benchmarks/README.md.", [],
      fun () ->
           for scenario in [ "loop"; "libp2p"; "payments"; "scale" ] do
               dotnet ([ "run"; "--project"; "Hyperspace.Benchmarks" ] @ release @ [ "--"; scenario ])
      "fuzz", "Fuzz each decoder for ten minutes.", [],
      fun () -> dotnet ([ "run"; "--project"; "Hyperspace.Tests/Fuzz" ] @ release @ [ "--"; "--all"; "--minimise" ])
      "contracts", "Compile the Solidity contracts with the pinned solc.", [],
      fun () ->
          run "npm" [ "--prefix"; solidity; "ci"; "--no-audit"; "--no-fund"; "--ignore-scripts" ]
          for folder in [ solidity; "Hyperspace.Tests/contracts" ] do
              run "node" [ Path.Combine(solidity, "compile.mjs"); folder ]
      "dashboard", "Build the dashboard into the static files that the peer serves.", [],
      fun () ->
          run "npm" [ "--prefix"; dashboard; "ci"; "--no-audit"; "--no-fund"; "--ignore-scripts" ]
          run "npm" [ "--prefix"; dashboard; "run"; "build" ]
      "docs", "Generate docs/reference/api.md, sdk/openrpc.json and the SDK types from the code, then build the site.", [ "build" ],
      fun () ->
          dotnet [ "run"; "--project"; "Hyperspace.Host"; "--no-build"; "--"; "api-docs"; "." ]
          run "node" [ Path.Combine("sdk", "typescript", "generate.mjs") ]
          run "python3" [ Path.Combine("sdk", "python", "generate.py") ]
          buildSite ()
      "site", "Build only the documentation site, in artifacts/site. A broken link fails the build.", [],
      fun () ->
          dotnet [ "build"; "Hyperspace.Client/Remoting" ]
          buildSite ()
      "pack", "Publish a self-contained build to artifacts/hyperspace. Set RUNTIME (such as osx-arm64) to cross-compile.", [],
      fun () ->
          // Composite ReadyToRun compiles the app and .NET into one image, which starts faster but builds slowly. It has been tested only on Linux.
          publish runtime packed [ "-p:PublishReadyToRun=true"; "-p:PublishReadyToRunComposite=" + string (runtime.StartsWith "linux") ]
      "install", "Install the hyperspace command for the current user.", (if OperatingSystem.IsWindows() then [ "tool" ] else []),
      fun () ->
          if OperatingSystem.IsWindows() then
              dotnet [ "tool"; "install"; "--global"; "hyperspace"; "--source"; released ]
          else
              let folder = Path.Combine("artifacts", "install")
              printfn "Building hyperspace. This takes two to three minutes on two cores: each project is listed when it is compiled, and precompiling follows."
              publish runtime folder [ "-p:PublishReadyToRun=true"; "-p:IsLocalInstall=true" ]
              run "sh" [ Path.Combine("packaging", "install.sh"); "--from"; folder ]
      "smoke", "Run the smoke tests of win-x64 under Wine and of linux-arm64 under QEMU. See docs/reference/platforms.md.", [],
      fun () ->
          for emulated in [ "win-x64"; "linux-arm64" ] do
              let folder = Path.Combine("artifacts", "smoke", emulated)
              publish emulated folder []
              run (Path.Combine("packaging", "smoke", "emulate.sh")) [ emulated; folder ]
      "tool", "Pack the .NET tool in artifacts/release: one platform's package, and the package that points to it.", [],
      fun () ->
          dotnet ([ "pack"; "Hyperspace.Host"; "-r"; runtime; "-o"; released ] @ packaging)
          dotnet ([ "pack"; "Hyperspace.Host"; "--no-build"; "-p:CreateRidSpecificToolPackages=false"; "-o"; released ] @ packaging)
      "libraries", "Pack Hyperspace.Client and Hyperspace.Client.Remoting as NuGet packages in artifacts/release.", [],
      fun () ->
          for project in [ "Hyperspace.Client"; "Hyperspace.Client/Remoting" ] do
              dotnet ([ "pack"; project; "-o"; released ] @ packaging)
      "npm", "Pack @hyperspace/sdk and @hyperspace/bridge in artifacts/release.", [],
      fun () ->
          let output = Directory.CreateDirectory(released).FullName
          for package in [ "./sdk/typescript"; "./sdk/bridge" ] do
              run "npm" [ "--prefix"; package; "ci"; "--no-audit"; "--no-fund"; "--ignore-scripts" ]
              run "npm" [ "pack"; package; "--pack-destination"; output ]
      "wheel", "Pack the Python SDK in artifacts/release.", [],
      fun () -> run "python3" [ "-m"; "pip"; "wheel"; "--no-deps"; "--wheel-dir"; released; "./sdk/python" ]
      "release", "Build the release files in artifacts/release. Set DOWNLOAD_URL to the URL that will serve them.", [ "tool"; "libraries"; "npm"; "wheel"; "pack" ],
      fun () ->
          let url = Environment.GetEnvironmentVariable "DOWNLOAD_URL" |> Option.ofObj |> Option.defaultValue ""
          run (Path.Combine("packaging", "release.sh")) [ packed; runtime; released; url ]
      "demo", "Run the end-to-end demo with three local peers.", [], fun () -> dotnet [ "run"; "--project"; "Hyperspace.Host"; "--"; "demo" ]
      "ci", "Check formatting and run the tests.", [ "check-format"; "test" ], ignore ]

let rec runTarget (finished: Set<string>) name =
    match targets |> List.tryFind (fun (n, _, _, _) -> n = name) with
    | _ when finished.Contains name -> finished
    | None ->
        eprintfn "Unknown target '%s'. Run without arguments to list the targets." name
        exit 2
    | Some(_, _, dependencies, action) ->
        let finished = List.fold runTarget finished dependencies
        action ()
        finished.Add name

match fsi.CommandLineArgs |> List.ofArray |> List.tail |> List.filter ((<>) "--") with
| [] ->
    printfn "Usage: dotnet fsi build.fsx -- TARGET..."
    for name, description, _, _ in targets do
        printfn "  %-13s %s" name description
| names -> names |> List.fold runTarget Set.empty |> ignore
