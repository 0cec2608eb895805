using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>Ends a command with a message and an exit code of upstream etcdctl.</summary>
internal sealed class Failure(string message, int code = ExitCode.Failure) : Exception(message)
{
    public const int BadConnection = 2;
    public const int InvalidInput = 3;
    public const int BadFeature = 4;
    public const int Canceled = 5;
    public const int BrokenPipe = 141;

    private const int WrongArguments = 128;

    private int Code => code;

    public static Failure BadArguments(string message) => new(message, WrongArguments);

    /// <summary>Null for a bug.</summary>
    public static int? CodeOf(Exception failure) => failure switch
    {
        Failure known => known.Code,
        RpcException when failure.Message.Contains("authentication failed", StringComparison.Ordinal) => BadConnection,
        RpcException or IOException or UnauthorizedAccessException or SrvLookupException or FormatException => ExitCode.Failure,
        TlsFilesException => WrongArguments,
        _ => null,
    };
}
