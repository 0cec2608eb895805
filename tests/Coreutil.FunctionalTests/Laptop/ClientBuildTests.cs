using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Shipping;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>docs/reference/macos.md. Only <c>./build.sh client</c> makes the clients for other systems than this one.</summary>
public sealed class ClientBuildTests
{
    // Text, machine code, runs and noise take different paths through zlib.
    private const string Content = """
        cd project/app
        cp -r "$SOURCE/docs" /bin/bash .
        seq 500000 >numbers; head -c 1M /dev/zero >zeros; head -c 1M /dev/urandom >noise
        touch empty B a $(printf 'caf\xc3\xa9 cafe\xcc\x81 %0200d' 0) ._wanted
        ln -s empty link; mkfifo pipe; echo '!._wanted' >.fleetignore
        """;

    private static readonly string? _arm64Root = Environment.GetEnvironmentVariable("COREUTIL_ARM64_ROOT");

    [Theory]
    [InlineData("linux-x64")]
    [InlineData("osx-arm64")]
    [InlineData("osx-x64")]
    public void The_client_has_no_native_import_of_ours_and_no_path_of_Linux(string runtime)
    {
        SkipUnlessBuilt(runtime);
        string[] trimmed = Directory.GetFiles($"{Path.GetDirectoryName(Published.Client(runtime))}/trimmed");

        Assert.Contains(trimmed, file => Path.GetFileName(file) == "Coreutil.Core.dll");

        // NamedData compares a unit's volumes with these two paths of the servers, and opens neither.
        var uses = trimmed.SelectMany(file => FindUsesOfLinux(file).Select(use => $"{Path.GetFileName(file)} {use}"));
        Assert.Equal(["Coreutil.Fleet.Model.dll /proc", "Coreutil.Fleet.Model.dll /sys"], uses);

        // The search finds both kinds before the trimmer has run.
        var whole = FindUsesOfLinux($"{Published.Root}/src/Coreutil.Core/bin/Release/net11.0/Coreutil.Core.dll");
        Assert.Contains("statx", whole);
        Assert.Contains(whole, use => use.StartsWith("/proc/", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("linux-x64")]
    [InlineData("linux-arm64")]
    public async Task A_checkout_with_files_of_the_Finder_gives_the_upload_that_Linux_makes_without_them(string runtime)
    {
        SkipUnlessBuilt(runtime);
        string emulator = runtime == "linux-arm64" ? $"DOTNET_EnableWriteXorExecute=0 qemu-aarch64-static -L {_arm64Root}" : "";
        string client = $"{emulator} {Published.Client(runtime)}";
        await using var site = new ShippingSite();
        await site.StartAsync("a");
        await site.WriteProjectAsync("v1");
        await site.ShellAsync($"SOURCE='{Published.Root}'\n{Content}");
        var native = await SubmitAsync("coreutil fleetctl", "native");

        await site.ShellAsync("touch project/app/{.DS_Store,docs/.DS_Store,._web}");
        var managed = await SubmitAsync(client, "managed");

        Assert.Equal(native.Upload, managed.Upload);
        Assert.Contains("decomposed names in ./app: cafe\u0301. ", managed.Messages, StringComparison.Ordinal);
        Assert.NotEqual(native.Upload, (await SubmitAsync("coreutil fleetctl", "littered")).Upload);

        async Task<(string Messages, string Upload)> SubmitAsync(string fleetctl, string name)
        {
            string submit = $"{fleetctl} --endpoint unix://{site["a/fleet.sock"]} submit {name}.service";
            string messages = await site.ShellAsync($"cd project; cp web.service {name}.service; {submit}");
            return (messages, await site.ShellAsync($"on a cat {name} | grep sha256:"));
        }
    }

    // The header has the magic number and the processor.
    [Theory]
    [InlineData("arm64", "CFFAEDFE0C000001")]
    [InlineData("x64", "CFFAEDFE07000001")]
    public async Task A_package_has_its_checksum_and_a_signed_program_for_its_processor(string processor, string header)
    {
        SkipUnlessBuilt($"osx-{processor}");
        using var directory = new TemporaryDirectory();
        await Published.ShellAsync($"""
            cd out/release; sha256sum -c fleetctl-*-{processor}.tar.gz.sha256
            tar -C {directory.Path} -xzf fleetctl-*-{processor}.tar.gz
            cd {directory.Path}; test -x bin/fleetctl; grep -q forward share/zsh/site-functions/_fleetctl
            """);
        byte[] program = File.ReadAllBytes(directory["bin/fleetctl"]);

        Assert.Equal(header, Convert.ToHexString(program, 0, 8));
        AssertIsSigned(program);
    }

    /// <summary>macOS on arm64 kills a program unless its code directory has the hash of each page (cs_blobs.h of XNU).</summary>
    private static void AssertIsSigned(byte[] program)
    {
        int directory = program.AsSpan().LastIndexOf((byte[])[0xFA, 0xDE, 0x0C, 0x02]);
        int hashes = directory + BinaryPrimitives.ReadInt32BigEndian(program.AsSpan(directory + 16));
        int signedBytes = BinaryPrimitives.ReadInt32BigEndian(program.AsSpan(directory + 32));
        int pageBytes = 1 << program[directory + 39];
        byte[] expected = [.. program[..signedBytes].Chunk(pageBytes).SelectMany(SHA256.HashData)];

        Assert.InRange(directory - signedBytes, 0, pageBytes);
        Assert.True(program.AsSpan(hashes).StartsWith(expected), "a page does not match the signature");
    }

    private static void SkipUnlessBuilt(string runtime) =>
        Assert.SkipUnless(runtime == "linux-x64" || _arm64Root is not null, "only ./build.sh client builds for other systems");

    private static List<string> FindUsesOfLinux(string assembly)
    {
        using var file = new PEReader(File.OpenRead(assembly));
        var metadata = file.GetMetadataReader();
        var uses = metadata.MethodDefinitions.Select(metadata.GetMethodDefinition)
            .Where(method => method.Attributes.HasFlag(MethodAttributes.PinvokeImpl))
            .Select(method => metadata.GetString(method.GetImport().Name))
            .ToList();
        for (var next = metadata.GetNextHandle(default(UserStringHandle)); !next.IsNil; next = metadata.GetNextHandle(next))
        {
            string text = metadata.GetUserString(next);
            if (Regex.IsMatch(text, @"^/(proc|sys|dev/shm|run/systemd|etc/(machine-id|os-release|passwd))\b"))
            {
                uses.Add(text);
            }
        }

        return uses;
    }
}
