using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests;

public sealed class MulticallTests : IDisposable
{
    private static readonly ImmutableArray<Applet> _applets = [Echo("etcd"), Echo("node"), Echo("hidden", isHidden: true)];

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-multicall-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("etcd a", 0, "etcd ran: a\n", "")]
    [InlineData("/opt/bin/etcd a", 0, "etcd ran: a\n", "")] // a link's name decides, wherever it lies
    [InlineData("coreutil etcd a", 0, "etcd ran: a\n", "")]
    [InlineData("-etcd a", 0, "etcd ran: a\n", "")] // login(1) starts a shell in this way
    [InlineData("coreutil-0.1 hidden a", 0, "hidden ran: a\n", "")]
    [InlineData("coreutil --list", 0, "etcd\nnode\n", "")]
    [InlineData("coreutil nope", 127, "", "coreutil: unknown applet 'nope'; 'coreutil --list' names the applets\n")]
    [InlineData("coreutil help nope", 127, "", "coreutil: unknown applet 'nope'; 'coreutil --list' names the applets\n")]
    [InlineData("coreutil --nope", 2, "", "coreutil: unknown option '--nope'; 'coreutil --list' names the applets\n")]
    public async Task The_applet_is_the_called_name_or_the_first_argument(string commandLine, int exitCode, string output, string error)
    {
        var (code, written, complaint) = await RunAsync(commandLine.Split(' '));

        Assert.Equal((exitCode, output, error), (code, written, complaint));
    }

    [Theory]
    [InlineData("coreutil")]
    [InlineData("coreutil --help")]
    [InlineData("coreutil help")]
    public async Task Without_a_known_name_it_lists_the_applets(string commandLine)
    {
        var (code, written, _) = await RunAsync(commandLine.Split(' '));

        Assert.Equal(0, code);
        Assert.Contains("\n  etcd ", written, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", written, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Install_links_the_historic_programs_only(bool isHard)
    {
        string bin = Path.Combine(_directory, "new", "bin");

        string[] install = ["coreutil", "--install", bin];
        var (code, _, error) = await RunAsync(isHard ? [.. install, "--hard"] : install);

        Assert.Equal((0, ""), (code, error));
        var link = new FileInfo(Assert.Single(Directory.GetFiles(bin)));
        Assert.Equal("etcd", link.Name);
        Assert.Equal(isHard ? null : "../../binary", link.LinkTarget);
        Assert.Equal("the binary", await File.ReadAllTextAsync(link.FullName));
        Assert.Equal(0, (await RunAsync(isHard ? [.. install, "--hard"] : install)).Code); // and again over its own links
        Assert.Single(Directory.GetFiles(bin));
    }

    [Fact]
    public async Task Install_never_replaces_a_foreign_file_without_force()
    {
        string foreign = Path.Combine(_directory, "etcd");
        await File.WriteAllTextAsync(foreign, "somebody's etcd");

        var refused = await RunAsync(["coreutil", "--install", _directory]);
        Assert.Equal(1, refused.Code);
        Assert.Contains(foreign, refused.Error, StringComparison.Ordinal);
        Assert.Equal("somebody's etcd", await File.ReadAllTextAsync(foreign));

        Assert.Equal(0, (await RunAsync(["coreutil", "--install", _directory, "--force"])).Code);
        Assert.Equal("binary", new FileInfo(foreign).LinkTarget);
    }

    [Theory]
    [InlineData("img/opt/bin")]
    [InlineData("img/bin")]
    public async Task The_links_survive_a_move_of_the_image(string linked)
    {
        string bin = Directory.CreateDirectory(Path.Combine(_directory, "img/opt/bin")).FullName;
        Directory.CreateSymbolicLink(Path.Combine(_directory, "img/bin"), "opt/bin");
        await File.WriteAllTextAsync($"{bin}/coreutil", "the program");

        var installed = await RunAsync(["coreutil", "--install", Path.Combine(_directory, linked)], program: $"{bin}/coreutil");
        Directory.Move(Path.Combine(_directory, "img"), Path.Combine(_directory, "moved"));

        Assert.Equal((0, "", ""), installed);
        Assert.Equal("the program", await File.ReadAllTextAsync(Path.Combine(_directory, "moved/opt/bin/etcd")));
    }

    [Theory]
    [InlineData("the binary", "coreutil")]
    [InlineData("another version", "../binary")]
    public async Task Install_prefers_an_equal_copy_in_the_directory(string copy, string target)
    {
        string bin = Directory.CreateDirectory(Path.Combine(_directory, "bin")).FullName;
        await File.WriteAllTextAsync($"{bin}/coreutil", copy);

        Assert.Equal((0, "", ""), await RunAsync(["coreutil", "--install", bin]));

        Assert.Equal(target, new FileInfo($"{bin}/etcd").LinkTarget);
    }

    [Fact]
    public async Task Install_mends_a_link_to_a_coreutil_that_is_gone()
    {
        string link = Path.Combine(_directory, "etcd");
        File.CreateSymbolicLink(link, "/none/img/opt/bin/coreutil");

        Assert.Equal((0, "", ""), await RunAsync(["coreutil", "--install", _directory]));

        Assert.Equal("the binary", await File.ReadAllTextAsync(link));
    }

    // One foreign file stops the whole installation. Half of the links would be worse than none.
    [Fact]
    public async Task Install_makes_all_links_or_none()
    {
        ImmutableArray<Applet> two = [Echo("confd"), Echo("etcd")];
        await File.WriteAllTextAsync(Path.Combine(_directory, "etcd"), "somebody's etcd");

        Assert.Equal(1, (await RunAsync(["coreutil", "--install", _directory], two)).Code);

        Assert.False(File.Exists(Path.Combine(_directory, "confd")));
    }

    // The target of a link may be on a disk that is not mounted now.
    [Theory]
    [InlineData("/bin/sh")]
    [InlineData("/bin")]
    [InlineData("/none/at/all")]
    public async Task Install_does_not_replace_a_foreign_link_without_force(string target)
    {
        string link = Path.Combine(_directory, "etcd");
        File.CreateSymbolicLink(link, target);

        Assert.Equal(1, (await RunAsync(["coreutil", "--install", _directory])).Code);
        Assert.Equal(target, new FileInfo(link).LinkTarget);

        Assert.Equal(0, (await RunAsync(["coreutil", "--install", _directory, "--force"])).Code);
        Assert.Equal("binary", new FileInfo(link).LinkTarget);
    }

    // The first copy may have been deleted, so that only a file with a historic name is left.
    [Theory]
    [InlineData("")]
    [InlineData("--hard")]
    [InlineData("--force")]
    public async Task Install_does_not_replace_the_program_itself(string option)
    {
        ImmutableArray<Applet> two = [Echo("confd"), Echo("etcd")];
        string program = Path.Combine(_directory, "etcd");
        await File.WriteAllTextAsync(program, "the only copy");
        string[] command = ["coreutil", "--install", _directory];

        for (int time = 0; time < 2; time++)
        {
            Assert.Equal((0, "", ""), await RunAsync(option.Length > 0 ? [.. command, option] : command, two, program));

            Assert.Null(new FileInfo(program).LinkTarget);
            Assert.Equal("the only copy", await File.ReadAllTextAsync(Path.Combine(_directory, "confd")));
        }
    }

    [Theory]
    [InlineData("coreutil --install")]
    [InlineData("coreutil --install --soft")]
    [InlineData("coreutil --install a b")]
    public async Task Install_takes_one_directory(string commandLine) => Assert.Equal(2, (await RunAsync(commandLine.Split(' '))).Code);

    [Theory]
    [InlineData("{0}/other/etcd", "other")]
    [InlineData("etcd", "bin")]
    [InlineData("none", "")]
    public void The_links_are_created_beside_the_called_program(string invokedAs, string directory)
    {
        Directory.CreateDirectory(Path.Combine(_directory, "bin"));
        File.WriteAllText(Path.Combine(_directory, "bin", "etcd"), "");
        Directory.CreateDirectory(Path.Combine(_directory, "later"));
        File.WriteAllText(Path.Combine(_directory, "later", "etcd"), "");
        var context = Context(string.Format(System.Globalization.CultureInfo.InvariantCulture, invokedAs, _directory), TextWriter.Null, TextWriter.Null);

        Assert.Equal(Path.Combine(_directory, directory), LinkDirectory.Of(context));
    }

    private string Binary => Path.Combine(_directory, "binary");

    private async Task<(int Code, string Output, string Error)> RunAsync(string[] commandLine, ImmutableArray<Applet>? applets = null, string? program = null)
    {
        await File.WriteAllTextAsync(Binary, "the binary");
        var output = new StringWriter { NewLine = "\n" };
        var error = new StringWriter { NewLine = "\n" };
        int code = await Multicall.RunAsync(applets ?? _applets, Context(commandLine[0], output, error, program), commandLine, CancellationToken.None);
        return (code, output.ToString(), error.ToString());
    }

    private AppletContext Context(string invokedAs, TextWriter output, TextWriter error, string? program = null) => new()
    {
        Out = output,
        Error = error,
        In = TextReader.Null,
        InvokedAs = invokedAs,
        ExecutablePath = program ?? Binary,
        Environment = ImmutableDictionary<string, string>.Empty.Add("PATH", $"/none:{_directory}/bin:{_directory}/later"),
    };

    private static Applet Echo(string name, bool isHidden = false) => new()
    {
        Name = name,
        Summary = $"stands for {name}",
        ManSection = 1,
        IsHidden = isHidden,
        CreateCommand = context =>
        {
            var word = new Argument<string>("word");
            var root = new RootCommand { word };
            root.SetAction(parsed => context.Out.WriteLine($"{name} ran: {parsed.GetValue(word)}"));
            return root;
        },
    };
}
