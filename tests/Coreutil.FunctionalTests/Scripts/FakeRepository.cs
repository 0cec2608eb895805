namespace Coreutil.FunctionalTests.Scripts;

/// <summary>A tree with the real build.sh and its scripts. The compiler, the downloads and both test programs are fakes.</summary>
internal sealed class FakeRepository : IDisposable
{
    public const string Unit = "Coreutil.Tests";
    public const string Functional = "Coreutil.FunctionalTests";

    // Every download fails, and nothing touches this machine or its cache. A test can replace more functions in the file "fakes".
    private const string FakeFunctions = """
        cache=$PWD/cache
        distribution() { echo Debian GNU/Linux; }
        want() { printf 'install %s\n' "${@%%=*}" >>calls; }
        unpack() { echo "unpack $1" >>calls; return 1; }
        cached_apt() { return 1; }
        from_conda() { return 1; }
        make_root() { return 1; }
        [ ! -f fakes ] || . ./fakes

        """;

    private static readonly string[] _scripts =
        ["build.sh", .. Directory.GetFiles($"{Published.Root}/scripts", "*.sh").Select(file => Path.GetRelativePath(Published.Root, file))];

    private readonly TemporaryDirectory _directory = new();

    public FakeRepository(bool hasRealLinters = false)
    {
        string eslint = Path.Combine(Published.Root, "scripts", "eslint");
        var eslintFiles = Directory.GetFiles(eslint).Select(file => Path.GetRelativePath(Published.Root, file));
        foreach (string file in (string[])[".ci/run", .. _scripts, .. eslintFiles])
        {
            Write(file, File.ReadAllText(Path.Combine(Published.Root, file)));
        }

        const string LastSource = ". scripts/virtual-machines.sh\n";
        string build = File.ReadAllText(_directory["written/build.sh"]);
        Assert.Contains(LastSource, build, StringComparison.Ordinal);
        Write("build.sh", build.Replace(LastSource, LastSource + FakeFunctions, StringComparison.Ordinal));
        if (!hasRealLinters)
        {
            Write("scripts/lint.sh", "#!/bin/sh\n");
        }

        string testProgram = File.ReadAllText(Path.Combine(Published.Root, "tests", Functional, "Scripts", "fake-tests.sh"));
        Write($"tests/{Unit}/bin/Release/{Unit}", testProgram);
        Write($"tests/{Functional}/bin/Release/{Functional}", testProgram);
        Write($"tests/{Unit}/bin/Release/net11.0/linux-x64/coreutil", "#!/bin/sh\n");
        Write("tests/repeatable-tests.txt", "");
        Write("tests/allowed-skips.txt", "");
        Write("tests/releases/1.0.0/commit", "missing\n");
        Write("VERSION", "1.2.3\n");
        LeaveUnlinted();
        Write("out/publish/coreutil", "#!/bin/sh\n");
        Write("bin/dotnet", "#!/bin/sh\necho \"dotnet $1\" >>calls\n");
        Write("bin/pkg-config", "#!/bin/sh\n[ $1 = --static ] && echo -lssl -lcrypto || echo 3.x\n");
        Write("bin/id", "#!/bin/sh\necho 0\n");
        Plan(Unit, "Any.Works Pass", "System.Works Pass");
        Plan(Functional, "Loopback.Works Pass Pass");
    }

    /// <summary>What build.sh did: "dotnet VERB", "unpack NAME", "install PACKAGE", and "ASSEMBLY.CLASS.METHOD" for a test.</summary>
    public string[] Calls => File.ReadAllLines(_directory["tree/calls"]);

    public void Dispose() => _directory.Dispose();

    /// <summary>Sets the tests of a program. Each one is "CLASS.METHOD RESULT …", with one result for each run.</summary>
    public void Plan(string assembly, params string[] tests) =>
        Write($"{assembly}.plan", string.Concat(tests.Select(test => $"{assembly}.{test}\n")));

    /// <summary>The real scripts are always in the list, because their lint takes seconds.</summary>
    public void LeaveUnlinted(params string[] files) => Write("scripts/unlinted.txt", string.Join('\n', [.. _scripts, .. files, ""]));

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

    public Task<Outcome> BuildAsync(params string[] arguments) => RunAsync(["tree/build.sh", .. arguments]);

    public Task<Outcome> RunCiAsync(params string[] stages) => RunAsync(["tree/.ci/run", .. stages]);

    private Task<Outcome> RunAsync(string[] command)
    {
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{_directory["tree/bin"]}:{Environment.GetEnvironmentVariable("PATH")}",
            ["CI"] = "",
        };

        // A child of another test may still hold a file that this process wrote. Linux refuses to execute such a file, but not its copy.
        const string script = "cp -pRT written tree && exec \"$@\"";
        return Published.RunAsync("/bin/sh", ["-c", script, "sh", .. command], TimeSpan.FromMinutes(5), environment, _directory.Path);
    }
}
