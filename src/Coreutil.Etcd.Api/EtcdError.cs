namespace Coreutil.Etcd.Api;

/// <summary>The error codes of the v2 API. Messages and HTTP statuses are those of upstream etcd 2.3.</summary>
public enum EtcdErrorCode
{
    KeyNotFound = 100,
    TestFailed = 101,
    NotFile = 102,
    NotDirectory = 104,
    NodeExist = 105,
    RootReadOnly = 107,
    DirectoryNotEmpty = 108,
    Unauthorized = 110,
    PrevValueRequired = 201,
    TtlNotNumber = 202,
    IndexNotNumber = 203,
    InvalidField = 209,
    InvalidForm = 210,
    RefreshValue = 211,
    RefreshTtlRequired = 212,
    RaftInternal = 300,
    LeaderElect = 301,
    WatcherCleared = 400,
    EventIndexCleared = 401,
}

/// <summary>An error of the v2 API, with its code, its cause and the store's index at that time. The index is 0 if the store was not asked.</summary>
public sealed record EtcdError(EtcdErrorCode Code, string Cause, ulong Index)
{
    /// <summary>Marks the refusal of a write that can never be applied, so that a client may send it to another member.</summary>
    public const string NotAppliedHeader = "X-Etcd-Not-Applied";

    /// <inheritdoc cref="NotAppliedHeader"/>
    public bool IsNotApplied { get; init; }

    /// <summary>The text from the server. It may differ from the known text, for example in another release.</summary>
    public string? MessageOverride { get; init; }

    /// <summary>The key is protected. The HTTP status is then 403 instead of the code's own status.</summary>
    public bool IsForbidden { get; init; }

    public string Message => MessageOverride ?? Code switch
    {
        EtcdErrorCode.KeyNotFound => "Key not found",
        EtcdErrorCode.TestFailed => "Compare failed",
        EtcdErrorCode.NotFile => "Not a file",
        EtcdErrorCode.NotDirectory => "Not a directory",
        EtcdErrorCode.NodeExist => "Key already exists",
        EtcdErrorCode.RootReadOnly => "Root is read only",
        EtcdErrorCode.DirectoryNotEmpty => "Directory not empty",
        EtcdErrorCode.Unauthorized => "The request requires user authentication",
        EtcdErrorCode.PrevValueRequired => "PrevValue is Required in POST form",
        EtcdErrorCode.TtlNotNumber => "The given TTL in POST form is not a number",
        EtcdErrorCode.IndexNotNumber => "The given index in POST form is not a number",
        EtcdErrorCode.InvalidField => "Invalid field",
        EtcdErrorCode.InvalidForm => "Invalid POST form",
        EtcdErrorCode.RefreshValue => "Value provided on refresh",
        EtcdErrorCode.RefreshTtlRequired => "A TTL must be provided on refresh",
        EtcdErrorCode.RaftInternal => "Raft Internal Error",
        EtcdErrorCode.LeaderElect => "During Leader Election",
        EtcdErrorCode.WatcherCleared => "watcher is cleared due to etcd recovery",
        EtcdErrorCode.EventIndexCleared => "The event in requested index is outdated and cleared",
        _ => "Unknown error",
    };

    /// <summary>The HTTP status of upstream etcd's answer.</summary>
    public int HttpStatus => Code switch
    {
        _ when IsForbidden => 403,
        EtcdErrorCode.KeyNotFound => 404,
        EtcdErrorCode.NotFile or EtcdErrorCode.DirectoryNotEmpty => 403,
        EtcdErrorCode.TestFailed or EtcdErrorCode.NodeExist => 412,
        EtcdErrorCode.Unauthorized => 401,
        EtcdErrorCode.RaftInternal or EtcdErrorCode.LeaderElect => 500,
        _ => 400,
    };

    public override string ToString() => $"{(int)Code}: {Message} ({Cause}) [{Index}]";
}
