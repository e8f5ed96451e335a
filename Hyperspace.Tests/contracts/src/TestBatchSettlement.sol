// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

interface ISettlementToken {
    function balanceOf(address owner) external view returns (uint256);

    function transfer(address to, uint256 value) external returns (bool);
}

interface IDepositSource {
    function collect(address payer, address token, uint256 amount, bytes32 channelId, bytes calldata collectorData) external;
}

/// @title FOR TESTS ONLY: a stand-in for the x402 batch-settlement escrow, written from that scheme's specification.
/// Tests install it at the standard address on a local chain. It is not audited and has no reentrancy guard. Never deploy it.
contract TestBatchSettlement {
    struct Config {
        address payer;
        address payerAuthorizer;
        address receiver;
        address receiverAuthorizer;
        address token;
        uint40 withdrawDelay;
        bytes32 salt;
    }

    struct Voucher {
        Config channel;
        uint128 maxClaimableAmount;
    }

    struct Claim {
        Voucher voucher;
        bytes signature;
        uint128 totalClaimed;
    }

    struct Funds {
        uint128 balance;
        uint128 totalClaimed;
    }

    struct Withdrawal {
        uint128 amount;
        uint40 initiatedAt;
    }

    struct Earnings {
        uint128 totalClaimed;
        uint128 totalSettled;
    }

    // The peer treats these errors as permanent, so they have the standard names.
    error InvalidSignature();
    error ClaimExceedsCeiling();

    event ChannelCreated(bytes32 indexed channelId, Config config);
    event ChannelClosed(bytes32 indexed channelId, Config config);
    event Deposited(bytes32 indexed channelId, address indexed sender, uint128 amount, uint128 newBalance);
    event WithdrawInitiated(bytes32 indexed channelId, uint128 amount, uint40 finalizeAfter);
    event WithdrawFinalized(bytes32 indexed channelId, address indexed sender, uint128 amount);
    event Claimed(bytes32 indexed channelId, address indexed sender, uint128 claimAmount, uint128 newTotalClaimed);
    event Settled(address indexed receiver, address indexed token, address indexed sender, uint128 amount);
    event Refunded(bytes32 indexed channelId, address indexed sender, uint128 amount);

    bytes32 public constant CHANNEL_CONFIG_TYPEHASH = keccak256(
        "ChannelConfig(address payer,address payerAuthorizer,address receiver,address receiverAuthorizer,address token,uint40 withdrawDelay,bytes32 salt)"
    );

    string private constant NAME = "x402 Batch Settlement";
    string private constant ENTRY_TYPE = "ClaimEntry(bytes32 channelId,uint128 maxClaimableAmount,uint128 totalClaimed)";
    uint256 private constant HALF_ORDER = 0x7FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF5D576E7357A4501DDFE92F46681B20A0;

    mapping(bytes32 => Funds) public channels;
    mapping(bytes32 => Withdrawal) public pendingWithdrawals;
    mapping(bytes32 => uint256) public refundNonce;
    mapping(address => mapping(address => Earnings)) public receivers;

    function multicall(bytes[] calldata data) external returns (bytes[] memory results) {
        results = new bytes[](data.length);
        for (uint256 i = 0; i < data.length; i++) {
            (bool ok, bytes memory result) = address(this).delegatecall(data[i]);
            if (!ok) {
                assembly ("memory-safe") {
                    revert(add(result, 32), mload(result))
                }
            }
            results[i] = result;
        }
    }

    function deposit(Config calldata config, uint128 amount, address collector, bytes calldata collectorData) external {
        require(config.payer != address(0) && config.receiver != address(0), "zero address");
        require(config.receiverAuthorizer != address(0) && config.token != address(0), "zero address");
        require(config.withdrawDelay >= 15 minutes && config.withdrawDelay <= 30 days, "delay out of range");
        require(amount > 0, "zero amount");
        bytes32 id = getChannelId(config);
        uint256 held = ISettlementToken(config.token).balanceOf(address(this));
        IDepositSource(collector).collect(config.payer, config.token, amount, id, collectorData);
        require(ISettlementToken(config.token).balanceOf(address(this)) == held + amount, "deposit not received");
        if (isEmpty(id)) emit ChannelCreated(id, config);
        emit Deposited(id, msg.sender, amount, channels[id].balance += amount);
    }

    function claim(Claim[] calldata claims) external {
        require(claims.length > 0, "no claims");
        for (uint256 i = 0; i < claims.length; i++) {
            requireReceiverSide(claims[i].voucher.channel);
            record(claims[i]);
        }
    }

    function claimWithSignature(Claim[] calldata claims, bytes calldata signature) external {
        address authorizer = claims[0].voucher.channel.receiverAuthorizer;
        require(isSignedBy(authorizer, getClaimBatchDigest(claims), signature), InvalidSignature());
        for (uint256 i = 0; i < claims.length; i++) {
            require(claims[i].voucher.channel.receiverAuthorizer == authorizer, "mixed authorizers");
            record(claims[i]);
        }
    }

    function settle(address receiver, address token) external {
        Earnings storage earnings = receivers[receiver][token];
        uint128 due = earnings.totalClaimed - earnings.totalSettled;
        if (due == 0) return;
        earnings.totalSettled += due;
        pay(token, receiver, due);
        emit Settled(receiver, token, msg.sender, due);
    }

    function refund(Config calldata config, uint128 amount) external {
        requireReceiverSide(config);
        returnFunds(config, amount);
    }

    function refundWithSignature(Config calldata config, uint128 amount, uint256 nonce, bytes calldata signature) external {
        bytes32 id = getChannelId(config);
        require(nonce == refundNonce[id], "wrong refund nonce");
        require(isSignedBy(config.receiverAuthorizer, getRefundDigest(id, nonce, amount), signature), InvalidSignature());
        returnFunds(config, amount);
    }

    function initiateWithdraw(Config calldata config, uint128 amount) external {
        requirePayerSide(config);
        bytes32 id = getChannelId(config);
        require(pendingWithdrawals[id].initiatedAt == 0, "withdrawal already pending");
        require(amount > 0 && amount <= unclaimed(id), "amount out of range");
        pendingWithdrawals[id] = Withdrawal(amount, uint40(block.timestamp));
        emit WithdrawInitiated(id, amount, uint40(block.timestamp) + config.withdrawDelay);
    }

    function finalizeWithdraw(Config calldata config) external {
        requirePayerSide(config);
        bytes32 id = getChannelId(config);
        Withdrawal memory pending = pendingWithdrawals[id];
        require(pending.initiatedAt != 0, "no pending withdrawal");
        require(block.timestamp >= uint256(pending.initiatedAt) + config.withdrawDelay, "delay not over");
        delete pendingWithdrawals[id];
        uint128 amount = min(pending.amount, unclaimed(id));
        emit WithdrawFinalized(id, msg.sender, amount);
        release(id, config, amount);
    }

    /// Returns the EIP-712 domain (EIP-5267).
    function eip712Domain() external view returns (bytes1, string memory, string memory, uint256, address, bytes32, uint256[] memory) {
        return (0x0f, NAME, "1", block.chainid, address(this), 0, new uint256[](0));
    }

    function getChannelId(Config calldata config) public view returns (bytes32) {
        return digest(abi.encode(CHANNEL_CONFIG_TYPEHASH, config));
    }

    function getVoucherDigest(bytes32 channelId, uint128 maxClaimableAmount) public view returns (bytes32) {
        return digest(abi.encode(keccak256("Voucher(bytes32 channelId,uint128 maxClaimableAmount)"), channelId, maxClaimableAmount));
    }

    function getRefundDigest(bytes32 channelId, uint256 nonce, uint128 amount) public view returns (bytes32) {
        return digest(abi.encode(keccak256("Refund(bytes32 channelId,uint256 nonce,uint128 amount)"), channelId, nonce, amount));
    }

    function getClaimBatchDigest(Claim[] calldata claims) public view returns (bytes32) {
        bytes32[] memory entries = new bytes32[](claims.length);
        for (uint256 i = 0; i < claims.length; i++) {
            Voucher calldata voucher = claims[i].voucher;
            entries[i] = keccak256(abi.encode(keccak256(bytes(ENTRY_TYPE)), getChannelId(voucher.channel), voucher.maxClaimableAmount, claims[i].totalClaimed));
        }
        return digest(abi.encode(keccak256(abi.encodePacked("ClaimBatch(ClaimEntry[] claims)", ENTRY_TYPE)), keccak256(abi.encodePacked(entries))));
    }

    function record(Claim calldata row) private {
        Config calldata config = row.voucher.channel;
        bytes32 id = getChannelId(config);
        Funds storage funds = channels[id];
        if (row.totalClaimed <= funds.totalClaimed) return;
        require(row.totalClaimed <= row.voucher.maxClaimableAmount, ClaimExceedsCeiling());
        require(row.totalClaimed <= funds.balance, "claim exceeds the balance");
        bytes32 hash = getVoucherDigest(id, row.voucher.maxClaimableAmount);
        require(
            config.payerAuthorizer == address(0) ? isSignedBy(config.payer, hash, row.signature) : isKeyOf(config.payerAuthorizer, hash, row.signature),
            InvalidSignature()
        );
        uint128 added = row.totalClaimed - funds.totalClaimed;
        funds.totalClaimed = row.totalClaimed;
        receivers[config.receiver][config.token].totalClaimed += added;
        emit Claimed(id, msg.sender, added, row.totalClaimed);
    }

    function returnFunds(Config calldata config, uint128 requested) private {
        require(requested > 0, "zero amount");
        bytes32 id = getChannelId(config);
        refundNonce[id]++;
        uint128 amount = min(requested, unclaimed(id));
        if (amount == 0) return;
        if (amount < pendingWithdrawals[id].amount) pendingWithdrawals[id].amount -= amount;
        else delete pendingWithdrawals[id];
        emit Refunded(id, msg.sender, amount);
        release(id, config, amount);
    }

    function release(bytes32 id, Config calldata config, uint128 amount) private {
        if (amount == 0) return;
        channels[id].balance -= amount;
        if (isEmpty(id)) emit ChannelClosed(id, config);
        pay(config.token, config.payer, amount);
    }

    function pay(address token, address to, uint128 amount) private {
        require(ISettlementToken(token).transfer(to, amount), "transfer failed");
    }

    function requirePayerSide(Config calldata config) private view {
        require(msg.sender == config.payer || msg.sender == config.payerAuthorizer, "caller is not the payer");
    }

    function requireReceiverSide(Config calldata config) private view {
        require(msg.sender == config.receiver || msg.sender == config.receiverAuthorizer, "caller is not the receiver");
    }

    function unclaimed(bytes32 id) private view returns (uint128) {
        return channels[id].balance - channels[id].totalClaimed;
    }

    function isEmpty(bytes32 id) private view returns (bool) {
        return channels[id].balance == 0;
    }

    function digest(bytes memory encoded) private view returns (bytes32) {
        bytes32 domainType = keccak256("EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)");
        bytes32 domain = keccak256(abi.encode(domainType, keccak256(bytes(NAME)), keccak256("1"), block.chainid, address(this)));
        return keccak256(abi.encodePacked(hex"1901", domain, keccak256(encoded)));
    }

    /// Signatures of contract accounts are verified through EIP-1271.
    function isSignedBy(address signer, bytes32 hash, bytes calldata signature) private view returns (bool) {
        if (signer.code.length == 0) return isKeyOf(signer, hash, signature);
        (bool ok, bytes memory result) = signer.staticcall(abi.encodeWithSignature("isValidSignature(bytes32,bytes)", hash, signature));
        return ok && result.length >= 32 && bytes32(result) == bytes32(bytes4(0x1626ba7e));
    }

    function isKeyOf(address signer, bytes32 hash, bytes calldata signature) private pure returns (bool) {
        if (signature.length != 65 || uint256(bytes32(signature[32:64])) > HALF_ORDER) return false;
        return signer != address(0) && ecrecover(hash, uint8(signature[64]), bytes32(signature[0:32]), bytes32(signature[32:64])) == signer;
    }

    function min(uint128 a, uint128 b) private pure returns (uint128) {
        return a < b ? a : b;
    }
}
