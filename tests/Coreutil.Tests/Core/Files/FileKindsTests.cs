using System.Net.Sockets;
using Coreutil.Core.Files;

namespace Coreutil.Tests.Core.Files;

// The client must ship the same files as the program for Linux.
public sealed class FileKindsTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("kinds-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("echo a >it", FileKind.Regular)]
    [InlineData("touch it", FileKind.Regular)]
    [InlineData("touch empty; ln -s empty it", FileKind.Regular)]
    [InlineData("mkdir it", FileKind.Other)]
    [InlineData("mkfifo it", FileKind.Other)]
    [InlineData("mkfifo pipe; ln -s pipe it", FileKind.Other)]
    [InlineData("mv socket it", FileKind.Other)]
    [InlineData("ln -s nothing it", FileKind.Missing)]
    [InlineData("true", FileKind.Missing)]
    public void The_runtime_and_the_kernel_agree(string creation, FileKind expected)
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint($"{_root}/socket"));
        Assert.NotNull(PosixShell.TryRun($"cd '{_root}' && ({creation})"));

        Assert.Equal((expected, expected), (FileKinds.Of($"{_root}/it"), FileKinds.AskRuntime($"{_root}/it")));
    }
}
