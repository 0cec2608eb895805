using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace Coreutil.FunctionalTests.VirtualMachines;

/// <summary>
/// Debian 13's kernel with only cgroup v2, in QEMU's software emulation and without a network device. Its files are busybox and coreutil.
/// All tests share one machine, because emulation is slow. The first test boots it, and it runs one script at a time.
/// </summary>
public sealed class VirtualMachine : IAsyncLifetime
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(10);

    /// <summary>The unpacked packages of the machine. scripts/virtual-machines.sh sets these variables.</summary>
    private static readonly string? _packages = Environment.GetEnvironmentVariable("COREUTIL_VM_PACKAGES");
    private static readonly string? _binary = Environment.GetEnvironmentVariable("COREUTIL_VM_BINARY");
    private static readonly bool _isArm = Environment.GetEnvironmentVariable("COREUTIL_VM_ARCH") == "arm64";

    private readonly TemporaryDirectory _directory = new();
    private readonly SemaphoreSlim _turn = new(1);
    private Process? _qemu;
    private Task? _boot;
    private bool _isOutOfStep;

    /// <summary>The name of the architecture in <c>ConditionArchitecture=</c>.</summary>
    public static string Architecture => _isArm ? "arm64" : "x86-64";

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_qemu is not null)
        {
            _qemu.Kill();
            await _qemu.WaitForExitAsync();
            _qemu.Dispose();
        }

        _turn.Dispose();
        _directory.Dispose();
    }

    /// <summary>Runs a script with the functions of functions.sh, and returns its output. The test fails if a command fails.</summary>
    public async Task<string> ShellAsync(string script)
    {
        Assert.SkipWhen(_packages is null, "this test needs an emulated machine: run ./build.sh vm");
        await _turn.WaitAsync();
        try
        {
            await (_boot ??= BootAsync());
            Assert.False(_isOutOfStep, "the machine has not answered an earlier script");
            await _qemu!.StandardInput.WriteLineAsync(Convert.ToBase64String(Encoding.UTF8.GetBytes(script)));
            return (await ReadAnswerAsync()).Of(script);
        }
        finally
        {
            _turn.Release();
        }
    }

    private static string Decode(string text) => Encoding.UTF8.GetString(Convert.FromBase64String(text));

    private async Task BootAsync()
    {
        await PackFilesAsync();
        string kernel = Directory.GetFiles($"{_packages}/boot", "vmlinuz-*").Single();
        string[] board = _isArm ? ["-machine", "virt", "-cpu", "cortex-a72"] : ["-machine", "q35", "-cpu", "Nehalem"];
        string console = _isArm ? "ttyAMA0" : "ttyS0";

        // With a thread for each processor, QEMU 7.2 can miss that the kernel has patched its own code, which ends in "Oops: int3".
        _qemu = Published.Start(_isArm ? "qemu-system-aarch64" : "qemu-system-x86_64",
        [
            .. board, "-accel", "tcg,thread=single", "-smp", "2", "-m", "1536", "-no-reboot",
            "-nodefaults", "-nic", "none", "-display", "none", "-serial", "stdio",
            "-kernel", kernel, "-initrd", _directory["initramfs"], "-append", $"console={console} loglevel=1 panic=-1 cgroup_no_v1=all",
        ]);
        await ReadAnswerAsync();
    }

    /// <summary>busybox lacks setfattr and namespaces for cgroups. The two programs for that are in /opt, and need the C library.</summary>
    private Task<string> PackFilesAsync() => Published.ShellAsync($"""
        sources=$PWD/tests/Coreutil.FunctionalTests/VirtualMachines
        umask 022
        mkdir {_directory["root"]} && cd {_directory["root"]}
        mkdir -p usr/bin usr/lib opt etc proc sys dev run tmp root home/ann var/lib var/tmp units
        ln -s usr/bin bin && ln -s usr/lib lib && ln -s usr/lib lib64
        install {_packages}/usr/bin/busybox {_binary} usr/bin/
        install {_packages}/usr/bin/unshare {_packages}/usr/bin/setfattr opt/
        for library in 'ld-linux-*' libc.so.6 libattr.so.1; do install {_packages}/usr/lib/*-linux-gnu/$library usr/lib/; done
        ln -s busybox usr/bin/sh
        install $sources/init.sh init
        cp $sources/functions.sh etc/
        find . | cpio --quiet --create --format newc --owner 0:0 >../initramfs
        """);

    private async Task<Outcome> ReadAnswerAsync()
    {
        _isOutOfStep = true;
        var console = new StringBuilder();
        while (await _qemu!.StandardOutput.ReadLineAsync().WaitAsync(_patience) is { } line)
        {
            if (line.Split(',') is ["answer", var code, var output, var error])
            {
                _isOutOfStep = false;
                return new(int.Parse(code, CultureInfo.InvariantCulture), Decode(output), Decode(error));
            }

            console.AppendLine(line);
        }

        throw new InvalidOperationException($"the machine has ended:\n{console}{await _qemu.StandardError.ReadToEndAsync()}");
    }
}

[CollectionDefinition(nameof(VirtualMachine))]
public sealed class SharedVirtualMachine : ICollectionFixture<VirtualMachine>;
