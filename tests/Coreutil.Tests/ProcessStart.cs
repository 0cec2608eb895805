using System.Runtime.CompilerServices;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests;

internal static class ProcessStart
{
    /// <summary>The servers of the tests get the TLS settings of the program, so neither results nor times depend on the host's.</summary>
    [ModuleInitializer]
    public static void IsolateOpenSsl() => NativeStart.IsolateOpenSsl();
}
