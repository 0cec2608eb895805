namespace Coreutil.FunctionalTests.Scripts;

/// <summary>A tree with the real build.sh and its scripts. The compiler, the package manager and both test programs are fakes.</summary>
internal sealed class FakeRepository : IDisposable
{
    public const string Unit = "Coreutil.Tests";
    public const string Functional = "Coreutil.FunctionalTests";

    private readonly TemporaryDirectory _directory = new();

    public FakeRepository()
    {
        string eslint = Path.Combine(Published.Root, "scripts", "eslint");
        var eslintFiles = Directory.GetFiles(eslint).Select(file => Path.GetRelativePath(Published.Root, file));
        var scripts = Directory.GetFiles(Path.Combine(Published.Root, "scripts"), "*.sh")
            .Select(file => Path.GetRelativePath(Published.Root, file));
        foreach (string file in (string[])["build.sh", .. scripts, .. eslintFiles])
        {
            Write(file, File.ReadAllText(Path.Combine(Published.Root, file)));
        }

        // An ordinary user can download packages too, so the fake user below does not prevent it.
        const string Source = ". scripts/debian.sh\n";
        const string NoDownload = "unpack_packages() { echo \"unpack $1\" >>calls; return 1; }\n";
        Write("build.sh", File.ReadAllText(_directory["written/build.sh"]).Replace(Source, Source + NoDownload, StringComparison.Ordinal));

        string testProgram = File.ReadAllText(Path.Combine(Published.Root, "tests", Functional, "Scripts", "fake-tests.sh"));
        Write($"tests/{Unit}/bin/Release/{Unit}", testProgram);
        Write($"tests/{Functional}/bin/Release/{Functional}", testProgram);
        Write($"tests/{Unit}/bin/Release/net10.0/linux-x64/coreutil", "#!/bin/sh\n");
        Write("tests/repeatable-tests.txt", "");
        Write("scripts/unlinted.txt", "build.sh\n");
        Write("out/publish/coreutil", "#!/bin/sh\n");
        Write("bin/dotnet", "#!/bin/sh\necho \"dotnet $1\" >>calls\n");
        Write("bin/etcd", "#!/bin/sh\n");
        Write("bin/ip", "#!/bin/sh\n");

        // build.sh installs nothing for an ordinary user. Only the verb "faults" insists on root.
        Write("bin/id", "#!/bin/sh\nif [ \"$VERB\" = faults ]; then echo 0; else echo 1000; fi\n");
        Plan(Unit, "Any.Works Pass");
        Plan(Functional, "Any.Works Pass");
    }

    /// <summary>The calls of dotnet as "dotnet VERB", downloads as "unpack NAME", and runs of tests as "ASSEMBLY.CLASS.METHOD".</summary>
    public string[] Calls => File.ReadAllLines(_directory["tree/calls"]);

    public void Dispose() => _directory.Dispose();

    /// <summary>Sets the tests of a program. Each one is "CLASS.METHOD RESULT …", with one result for each run.</summary>
    public void Plan(string assembly, params string[] tests) =>
        Write($"{assembly}.plan", string.Concat(tests.Select(test => $"{assembly}.{test}\n")));

    public void Write(string file, string text)
    {
        string path = _directory[$"written/{file}"];
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    /// <summary>Returns the texts of all files in a directory that build.sh may have made.</summary>
    public string ReadAll(string directory)
    {
        string path = _directory[$"tree/{directory}"];
        return Directory.Exists(path) ? string.Concat(Directory.GetFiles(path).Select(File.ReadAllText)) : "";
    }

    public Task<Outcome> BuildAsync(params string[] arguments)
    {
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{_directory["tree/bin"]}:{Environment.GetEnvironmentVariable("PATH")}",
            ["VERB"] = arguments[0],
        };

        // A child of another test may still hold a file that this process wrote. Linux refuses to execute such a file, but not its copy.
        const string script = "cp -RT written tree && exec tree/build.sh \"$@\"";
        return Published.RunAsync("/bin/sh", ["-c", script, "sh", .. arguments], TimeSpan.FromMinutes(5), environment, _directory.Path);
    }
}
