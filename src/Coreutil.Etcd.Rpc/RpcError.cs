namespace Coreutil.Etcd.Rpc;

/// <summary>The status codes of gRPC.</summary>
public enum RpcCode
{
    Ok = 0,
    Canceled = 1,
    Unknown = 2,
    InvalidArgument = 3,
    NotFound = 5,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    FailedPrecondition = 9,
    OutOfRange = 11,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    Unauthenticated = 16,
}

/// <summary>Why a call has failed.</summary>
public sealed record RpcError(RpcCode Code, string Message)
{
    /// <summary>The write can never be applied, although the code alone would leave that open.</summary>
    public bool IsNotApplied { get; init; }

    /// <summary>The status with which the JSON gateway answers.</summary>
    public int HttpStatus => Code switch
    {
        RpcCode.InvalidArgument or RpcCode.FailedPrecondition or RpcCode.OutOfRange => 400,
        RpcCode.Unauthenticated => 401,
        RpcCode.PermissionDenied => 403,
        RpcCode.NotFound => 404,
        RpcCode.Canceled => 408,
        RpcCode.ResourceExhausted => 429,
        RpcCode.Unimplemented => 501,
        RpcCode.Unavailable => 503,
        _ => 500,
    };

    /// <summary>The form in which Go prints an error. Clients compare the reason of a refused watch with it.</summary>
    public override string ToString() => $"rpc error: code = {Code} desc = {Message}";
}

public sealed class RpcException(RpcError error, Exception? cause = null) : Exception(error.Message, cause)
{
    public RpcError Error => error;

    public static void ThrowIfRefused(RpcError? refusal)
    {
        if (refusal is not null)
        {
            throw new RpcException(refusal);
        }
    }
}
