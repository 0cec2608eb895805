using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Guard;

/// <summary>
/// The state that a guard passes to the program that it executes. That program is usually a newer version. So members may be added, but no member may change
/// its meaning.
/// </summary>
internal sealed record GuardMemory
{
    /// <summary>The path of the program on disk.</summary>
    public string Executable { get; init; } = "";

    public int Unitd { get; init; }

    /// <summary>The socket to unitd.</summary>
    public int Link { get; init; }

    public ImmutableDictionary<string, int> Kept { get; init; } = ImmutableDictionary<string, int>.Empty;

    public ImmutableArray<string> Ended { get; init; } = [];

    public ResourceLimit? OpenFiles { get; init; }

    private const string Variable = "UNITD_GUARD_MEMORY";

    /// <summary>Returns the state that another program left in this process. Returns null if there is none.</summary>
    public static GuardMemory? TryTake()
    {
        if (!int.TryParse(Environment.GetEnvironmentVariable(Variable), NumberStyles.None, CultureInfo.InvariantCulture, out int descriptor))
        {
            return null;
        }

        Environment.SetEnvironmentVariable(Variable, null);
        using var file = new FileStream(new SafeFileHandle(descriptor, ownsHandle: true), FileAccess.Read);
        file.Position = 0;
        var memory = JsonSerializer.Deserialize(file, GuardMemoryJson.Default.GuardMemory)!;
        memory.SetFlags(LibC.CloseOnExecFlag);
        return memory;
    }

    /// <summary>
    /// Executes <paramref name="program"/> in this process with the same arguments. If that fails, it returns the error, and nothing has changed.
    /// </summary>
    /// <param name="program">The path of the program.</param>
    /// <param name="cancel">Canceled if the end was requested. The new program would not know that.</param>
    public string Execute(string program, CancellationToken cancel)
    {
        int file = LibC.MemoryFile("unitd-guard", 0);
        if (file < 0)
        {
            return $"memfd_create: {Marshal.GetLastPInvokeErrorMessage()}";
        }

        using var stream = new FileStream(new SafeFileHandle(file, ownsHandle: true), FileAccess.Write);
        JsonSerializer.Serialize(stream, this, GuardMemoryJson.Default.GuardMemory);
        stream.Flush();
        if (cancel.IsCancellationRequested)
        {
            return "it is asked to end";
        }

        SetFlags(0);
        string failure = OwnProcess.Execute(program, Environment.GetCommandLineArgs(), $"{Variable}={file}");
        SetFlags(LibC.CloseOnExecFlag);
        return failure;
    }

    private void SetFlags(int flags)
    {
        foreach (int descriptor in Kept.Values.Append(Link))
        {
            _ = LibC.FileControl(descriptor, LibC.SetDescriptorFlags, flags);
        }
    }
}

[JsonSerializable(typeof(GuardMemory))]
internal sealed partial class GuardMemoryJson : JsonSerializerContext;
