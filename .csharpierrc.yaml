# CSharpier formats the code. Run: dotnet fsi build.fsx -- format
printWidth: 160
useTabs: false
indentSize: 4
